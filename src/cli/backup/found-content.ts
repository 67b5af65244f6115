/** What `restore --only` has found in a snapshot, and the ways to send it to the cluster. */

import type { CID } from 'multiformats/cid';
import type { Client } from '#api/client/index.ts';
import { temporaryName } from '#base/wire/files/pin-kind.ts';
import type { BlockLoader } from '#content/ipld/car-file.ts';
import { cidText } from '#content/ipld/cid-text.ts';
import { walkKey } from '#content/ipld/dag-walk.ts';
import { createFolderBlocks, linkedOf, linkTo } from '#content/ipld/tree-edit/folder-blocks.ts';
import { emptyFolder } from '#content/ipld/tree-edit/folders.ts';
import type { Snapshot } from '#files/backup/snapshots.ts';
import type { RewrittenBlocks } from '#files/backup/stored-dags.ts';
import type { Restoring } from './target-contents.ts';
import { type SendCar, uploadDags } from './upload-dags.ts';

export interface RestoreSource extends Restoring {
  readonly client: Client;
  readonly snapshot: Snapshot;
  /** As the user wrote it. */
  readonly shown: string;
  readonly root: CID;
  readonly rewrittenBlocks: RewrittenBlocks;
}

export interface Restored {
  readonly cid: string;
  /** The name's version. */
  readonly version?: number;
  readonly notes: readonly string[];
  readonly lacks?: string;
}

export const topOf = ({ root }: RestoreSource): string => cidText(root);

/** Wraps the content in folders, so that it lies at `path`. */
export async function atPath(
  found: RestoreSource,
  path: readonly string[],
): Promise<RestoreSource> {
  if (path.length === 0) return found;
  const load: BlockLoader = async (cid) =>
    found.rewrittenBlocks.get(walkKey(cid)) ?? found.contents.dags.load(cid);
  const { write, written } = createFolderBlocks(load);
  let inner = await linkedOf(found.root, load);
  for (const name of path.toReversed())
    inner = await write({ ...emptyFolder, links: [linkTo(name, inner)] });
  return {
    ...found,
    root: inner.cid,
    rewrittenBlocks: new Map([...found.rewrittenBlocks, ...written]),
  };
}

export function uploadFound<T>(found: RestoreSource, send: SendCar<T>): Promise<T> {
  const { contents, root, rewrittenBlocks, shown, io } = found;
  return uploadDags(contents, { roots: [root.toV1()], rewrittenBlocks, shown }, io, send);
}

/** Stores the content. Resolves with true if its only pin is one that lasts a day. */
export async function supply(found: RestoreSource, on: readonly string[]): Promise<boolean> {
  const { client } = found;
  const { cids } = await uploadFound(found, (car) => client.supplyBackupContent({ ...car, on }));
  if (cids.length > 0) return true;
  // An interrupted restore leaves such a pin.
  const { name, expiresAt } = await client.getPin({ cid: topOf(found) });
  return name === temporaryName && expiresAt !== null;
}

/** Whether the CID is pinned, and no node has all of it. */
export const lacksCopy = async (client: Client, cid: string): Promise<boolean> =>
  (await client.findPinsWithoutCopy({ body: { cids: [cid] } })).cids.length > 0;
