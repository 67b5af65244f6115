/** What `restore --only` has found in a snapshot, and the ways to send it to the cluster. */
import type { CID } from 'multiformats/cid';
import type { Snapshot } from '../../backup/snapshots.ts';
import type { StoredDags } from '../../backup/stored-dags.ts';
import type { Client } from '../../client/index.ts';
import type { Block } from '../../content/formats/car-file.ts';
import { cidText } from '../../content/formats/cid-text.ts';
import { cidOfWalkKey } from '../../content/formats/dag-walk.ts';
import {
  createFolderBlocks,
  linkedOf,
  linkTo,
} from '../../content/formats/tree-edit/folder-blocks.ts';
import { emptyFolder } from '../../content/formats/tree-edit/folders.ts';
import { temporaryName } from '../../wire/reserved-keys.ts';
import type { Io } from '../io.ts';
import type { Unlocked } from './target-options.ts';
import { type SendCar, uploadDags } from './upload-dags.ts';

export interface Found extends Unlocked {
  readonly client: Client;
  readonly io: Io;
  readonly snapshot: Snapshot;
  readonly dags: StoredDags;
  /** As the user wrote it. */
  readonly shown: string;
  readonly root: CID;
  /** New folders around the root, from the inside out. */
  readonly folders: readonly Block[];
}

export interface Restored {
  readonly cid: string;
  /** The name's version. */
  readonly version?: number;
  readonly notes: readonly string[];
  readonly lacks?: string;
}

/** The root of what is sent. */
export const topOf = ({ root, folders }: Found): string => cidText(folders.at(-1)?.cid ?? root);

/** The same content as all that a folder has, at this path. */
export async function atPath(found: Found, path: readonly string[]): Promise<Found> {
  if (path.length === 0) return found;
  const { write, written } = createFolderBlocks(found.dags.load);
  let inner = await linkedOf(found.root, found.dags.load);
  for (const name of path.toReversed())
    inner = await write({ ...emptyFolder, links: [linkTo(name, inner)] });
  const folders = [...written].map(([key, bytes]) => ({ cid: cidOfWalkKey(key), bytes }));
  return { ...found, folders };
}

export function uploadFound<T>(found: Found, send: SendCar<T>): Promise<T> {
  const { dags, root, folders, shown, io } = found;
  return uploadDags(dags, { roots: [root.toV1()], folders, shown }, io, send);
}

/** Stores the content. Resolves with true if its only pin is one that lasts a day. */
export async function supply(found: Found, on: readonly string[]): Promise<boolean> {
  const { client } = found;
  const { cids } = await uploadFound(found, (car) => client.supplyBackupContent({ ...car, on }));
  if (cids.length > 0) return true;
  // An interrupted restore leaves such a pin.
  const { name, expiresAt } = await client.getPin({ cid: topOf(found) });
  return name === temporaryName && expiresAt !== null;
}
