/** Finds what a local DAG has that a stored version lacks, and writes that as a CAR. */
import { once } from 'node:events';
import { join } from 'node:path';
import { PassThrough, type Readable } from 'node:stream';
import type { CID } from 'multiformats/cid';
import type { Client } from '#api/client/index.ts';
import { createMutex } from '#base/system/mutex.ts';
import { carHeader, sectionHead } from '#content/ipld/car-file.ts';
import { inlineBytes, parseCid } from '#content/ipld/cid-text.ts';
import { linksOf } from '#content/ipld/dag.ts';
import {
  cidOfWalkKey,
  createDagWalk,
  keyOfLink,
  type WalkKey,
  walkKey,
} from '#content/ipld/dag-walk.ts';
import type { PutBlock } from '#content/ipld/file-nodes.ts';
import { type Difference, differences } from '#content/ipld/tree-diff.ts';
import { changed } from '../stable-file.ts';
import { filesAtOnce, type LocalDag, readBlocks } from './local-dag.ts';

export interface Comparison {
  readonly changes: readonly Difference[];
  /** Blocks of the stored version. It also has all that is below them. */
  readonly stored: ReadonlySet<WalkKey>;
}

/** Downloads only the folder blocks that differ, and the root blocks of changed files. */
export async function compareWithStored(
  client: Client,
  old: string,
  dag: LocalDag,
): Promise<Comparison> {
  const stored = new Set<WalkKey>();
  const isFile = (cid: CID): boolean => dag.files.has(walkKey(cid));
  const blockOf = async (cid: CID): Promise<Uint8Array> =>
    dag.folderBlocks.get(walkKey(cid)) ??
    inlineBytes(cid) ??
    (await client.getGatewayContent({ cid: `${cid}`, format: 'raw' })).bytes();
  async function loadStored(cid: CID): Promise<Uint8Array> {
    const bytes = await blockOf(cid);
    for (const link of linksOf(cid, bytes)) stored.add(keyOfLink(link));
    return bytes;
  }
  const root = parseCid(old, 'cid');
  stored.add(walkKey(root));
  const from = { root, load: loadStored, isFile };
  const to = { root: dag.root, load: blockOf, isFile };
  const changes: Difference[] = [];
  for await (const change of differences(from, to)) changes.push(change);
  if (sendsRepeatedFile(stored, dag)) addDescendants(stored, dag);
  return { changes, stored };
}

/** Whether a file that seems new is at another path too, where it may be stored already. */
function sendsRepeatedFile(stored: ReadonlySet<WalkKey>, dag: LocalDag): boolean {
  const reached = new Set([walkKey(dag.root)]);
  // The loop also visits the keys that it adds.
  for (const key of reached) {
    if (stored.has(key)) continue;
    if (dag.repeated.has(key)) return true;
    const block = dag.folderBlocks.get(key);
    if (block === undefined) continue;
    for (const link of linksOf(cidOfWalkKey(key), block)) reached.add(keyOfLink(link));
  }
  return false;
}

/** Adds what lies below the unchanged folders, so that a copy of any of it is not sent. */
function addDescendants(stored: Set<WalkKey>, { folderBlocks }: LocalDag): void {
  // The loop also visits the keys that it adds.
  for (const key of stored) {
    const block = folderBlocks.get(key);
    if (block === undefined) continue;
    for (const link of linksOf(cidOfWalkKey(key), block)) stored.add(keyOfLink(link));
  }
}

async function writeBlocks(dag: LocalDag, isNew: (cid: CID) => boolean, put: PutBlock) {
  const walk = createDagWalk(dag.root);
  const files: { cid: CID; path: string }[] = [];
  for await (const { cid } of walk.steps()) {
    if (!isNew(cid)) continue;
    const block = dag.folderBlocks.get(walkKey(cid));
    if (block === undefined)
      files.push({ cid, path: join(dag.folder, dag.files.get(walkKey(cid)) ?? '') });
    else {
      await put(cid, block);
      walk.descend(linksOf(cid, block));
    }
  }
  const queue = files.values();
  async function work(): Promise<void> {
    for (const { cid, path } of queue)
      if ((await readBlocks(path, put, dag.preserves)).key !== walkKey(cid)) throw changed(path);
  }
  await Promise.all(Array.from({ length: filesAtOnce }, work));
}

/** The stream fails if a file no longer has the CID that the DAG gives it. */
export function deltaCar(
  dag: LocalDag,
  stored: ReadonlySet<WalkKey>,
  onBytes: (count: number) => void,
): Readable {
  const car = new PassThrough();
  const closed = new AbortController();
  car.once('close', () => closed.abort());
  const sent = new Set<WalkKey>();
  const exclusive = createMutex();
  const isNew = (cid: CID): boolean => !stored.has(walkKey(cid)) && !sent.has(walkKey(cid));
  const put: PutBlock = (cid, bytes) =>
    exclusive(async () => {
      closed.signal.throwIfAborted();
      if (!isNew(cid)) return;
      sent.add(walkKey(cid));
      onBytes(bytes.length);
      const hasRoom = car.write(Buffer.concat([sectionHead(cid.bytes, bytes.length), bytes]));
      if (!hasRoom) await once(car, 'drain', { signal: closed.signal });
    });
  car.write(carHeader([dag.root]));
  writeBlocks(dag, isNew, put).then(
    () => car.end(),
    (error: Error) => car.destroy(error),
  );
  return car;
}
