/**
 * The demo's content: splits a path into pins, waits for their copies, and compares what a node
 * returns with the original files.
 */

import { createHash } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { Readable } from 'node:stream';
import type { Client, Pin } from '#api/client/index.ts';
import { readTar } from '#content/ipld/tar-folder.ts';
import { hasCopies } from '../copies.ts';
import { ExitError } from '../exit-code.ts';
import type { Io } from '../io.ts';
import { localTreeOf, readLocalFile, type Tree } from '../local-tree.ts';
import { clean } from '../table.ts';
import { upload } from '../upload.ts';
import type { LocalNode } from './local-cluster.ts';
import { pinOf, until } from './wait.ts';

/** A folder with at most this many entries gets one pin per entry. */
const partsMax = 16;

export interface DemoPart {
  readonly path: string;
  readonly name: string;
  readonly tree: Tree;
}

export interface PinnedPart extends DemoPart {
  readonly cid: string;
}

/** What is to be added; refuses a PATH without a file in it. */
export async function demoPartsOf(path: string, io: Pick<Io, 'err'>): Promise<DemoPart[]> {
  const tree = await localTreeOf(path);
  if (tree.files === 0) throw new ExitError('not found', `${path}: there is no file in it`);
  for (const each of tree.skipped) io.err(`left out ${clean(each)}: a link or a device\n`);
  const name = basename(resolve(path));
  const skipped = new Set(tree.skipped);
  const entries = tree.isFolder ? readdirSync(path).filter((each) => !skipped.has(each)) : [];
  if (entries.length === 0 || entries.length > partsMax) return [{ path, name, tree }];
  const parts: DemoPart[] = [];
  for (const entry of entries.sort()) {
    const below = join(path, entry);
    parts.push({ path: below, name: entry, tree: await localTreeOf(below) });
  }
  return parts.filter(({ tree: { files } }) => files > 0);
}

export async function addParts(
  client: Client,
  parts: readonly DemoPart[],
  policy: { min: number; max: number; index?: boolean },
): Promise<{ pins: PinnedPart[]; acceptedMs: number }> {
  const pins: PinnedPart[] = [];
  let acceptedMs = 0;
  for (const part of parts) {
    const { cid } = await upload(client, part.path, part.tree, { name: part.name, ...policy });
    if (pins.length === 0) acceptedMs = performance.now();
    pins.push({ ...part, cid });
  }
  return { pins, acceptedMs };
}

/** Whether every copy that the leader allocated is verified. */
export const isReplicated = (pin: Pin): boolean =>
  hasCopies(pin) && (pin.verified ?? 0) >= Math.min(pin.max, pin.allocations.length);

/** Waits until `enough` holds for each pin (default: all allocated copies are verified). */
export async function waitForPins(
  node: () => LocalNode,
  cids: readonly string[],
  deadlineMs: number,
  enough: (pin: Pin) => boolean = isReplicated,
): Promise<Pin[]> {
  const reports: Pin[] = [];
  for (const cid of new Set(cids))
    reports.push(
      await until(`the verified copies of ${cid}`, deadlineMs, async () => {
        const pin = await pinOf(node(), cid);
        return pin !== null && enough(pin) ? pin : null;
      }),
    );
  return reports;
}

async function hashOf(source: AsyncIterable<Uint8Array>): Promise<string> {
  const hash = createHash('sha256');
  for await (const chunk of source) hash.update(chunk);
  return hash.digest('hex');
}

/** Whether a pin, as downloaded from a node, equals the files that were added. */
export async function sameBack(client: Client, { cid, path, tree }: PinnedPart): Promise<boolean> {
  const { body } = await client.getContent({ cid });
  if (!tree.isFolder)
    return (await hashOf(body)) === (await hashOf(readLocalFile(path, () => undefined)));
  const got = new Map<string, string>();
  const archive = Readable.from(body, { objectMode: false });
  for await (const { path: below, content } of readTar(archive))
    if (content !== null) got.set(below, await hashOf(content));
  const files = tree.items.filter(({ type }) => type === 'file');
  for (const { path: below, bytes } of files) {
    const wanted = await hashOf(readLocalFile(join(path, below), () => undefined, bytes));
    if (got.get(below) !== wanted) return false;
  }
  return got.size === files.length;
}
