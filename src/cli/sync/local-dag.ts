/**
 * Computes the DAG that `add` would make of a local folder. It keeps the blocks of the folders, and
 * of each file only its CID.
 */
import { join } from 'node:path';
import type { CID } from 'multiformats/cid';
import { present } from '../../base/assert.ts';
import { type Attributes, attributesOfStats } from '../../content/formats/attributes.ts';
import { type WalkKey, walkKey } from '../../content/formats/dag-walk.ts';
import { type PutBlock, storeSymlink } from '../../content/formats/file-nodes.ts';
import { shapeOf } from '../../content/formats/import-profile.ts';
import {
  importFileNode,
  importFolderNode,
  type TreeNode,
} from '../../content/formats/unixfs-import.ts';
import { createSemaphore } from '../../system/semaphore.ts';
import type { Tree } from '../local-tree.ts';
import { watchHead } from '../secrets.ts';
import { openStable } from '../stable-file.ts';
import { type FileCache, type HashedFile, isSettled, stampOf } from './file-cache.ts';

export const filesAtOnce = 8;

export interface Listing {
  readonly folder: string;
  readonly tree: Tree;
  /** The wall time before the first entry was listed. */
  readonly listedMs: number;
  /** The files that stay as the stored version has them, by their paths. They are not read. */
  readonly kept?: ReadonlyMap<string, HashedFile>;
  /** Throws if the folder is no longer as it was listed. */
  readonly confirm?: () => Promise<void>;
}

export interface LocalDag {
  readonly root: CID;
  /** Whether its files have attributes. */
  readonly preserves: boolean;
  /** With those of symbolic links. */
  readonly folderBlocks: ReadonlyMap<WalkKey, Uint8Array>;
  /** A path on this machine for the CID of each file. */
  readonly files: ReadonlyMap<WalkKey, string>;
  /** What the files hold whose content looks secret, by their paths in the folder. */
  readonly secrets: ReadonlyMap<string, string>;
  readonly filesRead: number;
  /** The hashes that the next sync can reuse. */
  readonly cache: FileCache;
}

/** Cuts one version of a file into blocks. */
export async function readBlocks(
  path: string,
  put: PutBlock,
  preserves: boolean,
  onBytes: (count: number) => void = () => undefined,
): Promise<HashedFile> {
  const file = await openStable(path, false);
  try {
    const { bytes, secret } = watchHead(file.read(onBytes, file.bytes));
    const attributes = preserves ? attributesOfStats(file.stats) : undefined;
    const { cid, size } = await importFileNode(put, bytes, attributes);
    return { cid, size, secret: secret() };
  } finally {
    await file.close();
  }
}

export async function localDagOf(
  { folder, tree, listedMs, kept }: Listing,
  known: FileCache,
  onBytes: (count: number) => void,
): Promise<LocalDag> {
  const cache = new Map<string, HashedFile>();
  const secrets = new Map<string, string>();
  const files = new Map<WalkKey, string>();
  const folderBlocks = new Map<WalkKey, Uint8Array>();
  const folders = new Map<string, Map<string, TreeNode>>([['', new Map()]]);
  const folderAttributes = new Map<string, Attributes | undefined>();
  const preserves = tree.attributes !== undefined;
  const keep: PutBlock = async (cid, bytes) => void folderBlocks.set(walkKey(cid), bytes);
  const readers = createSemaphore(filesAtOnce);
  const failed = new AbortController();
  let filesRead = 0;

  function link(path: string, node: TreeNode): void {
    const at = path.lastIndexOf('/');
    const parent = present(folders.get(path.slice(0, Math.max(0, at))), 'a listed folder');
    parent.set(path.slice(at + 1), node);
  }

  function read(path: string): Promise<HashedFile> {
    filesRead += 1;
    return readers.run(async () => {
      failed.signal.throwIfAborted();
      return readBlocks(path, async () => undefined, preserves, onBytes);
    });
  }

  const hashing = tree.items.map(async (item) => {
    if (item.type === 'directory') {
      folderAttributes.set(item.path, item.attributes);
      return void folders.set(item.path, new Map());
    }
    if (item.target !== undefined && !kept?.has(item.path))
      return link(item.path, await storeSymlink(keep, shapeOf(), item.target, item.attributes));
    const path = join(folder, item.path);
    const stamp = stampOf(item);
    const node = kept?.get(item.path) ?? known.get(stamp) ?? (await read(path));
    if (isSettled(item, listedMs) && !kept?.has(item.path)) cache.set(stamp, node);
    files.set(walkKey(node.cid), path);
    if (node.secret !== null) secrets.set(item.path, node.secret);
    link(item.path, node);
  });
  await Promise.all(hashing).finally(() => failed.abort());

  // A listing has each folder before what is in it.
  for (const [path, children] of [...folders].slice(1).reverse())
    link(path, await importFolderNode(keep, children, folderAttributes.get(path)));
  const top = present(folders.get(''), 'the top folder');
  const { cid: root } = await importFolderNode(keep, top, tree.attributes);
  return { root, preserves, folderBlocks, files, secrets, filesRead, cache };
}
