/**
 * Computes the DAG that `add` would make of a local folder. It keeps the blocks of the folders, and
 * of each file only its CID.
 */
import { hash } from 'node:crypto';
import { join } from 'node:path';
import type { CID } from 'multiformats/cid';
import { present } from '#base/assert.ts';
import { type Attributes, attributesOfStats } from '#content/ipld/attributes.ts';
import { cidOfWalkKey, type WalkKey, walkKey } from '#content/ipld/dag-walk.ts';
import { type PutBlock, storeSymlink } from '#content/ipld/file-nodes.ts';
import { shapeOf } from '#content/ipld/import-profile.ts';
import { importFileNode, importFolderNode, type TreeNode } from '#content/ipld/unixfs-import.ts';
import { watchHead } from '#files/publish/secrets.ts';
import type { Tree, TreeItem } from '../local-tree.ts';
import { openStable } from '../stable-file.ts';
import type { BuiltFolder, FileCache } from './file-cache.ts';
import {
  fileTableOf,
  finderIn,
  type HashedFile,
  type HashedNode,
  isSettled,
} from './file-table.ts';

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
  readonly folder: string;
  /** A path in the folder for the CID of each file. */
  readonly files: ReadonlyMap<WalkKey, string>;
  /** The files that are at several paths. */
  readonly repeated: ReadonlySet<WalkKey>;
  /** The kind of secret in each file whose content looks secret, by its path in the folder. */
  readonly secrets: ReadonlyMap<string, string>;
  readonly filesRead: number;
  /** The hashes that the next sync can reuse. */
  readonly cache: FileCache;
}

const hashedOf = ({ cid, size }: TreeNode): HashedNode => ({
  key: walkKey(cid),
  size: Number(size),
});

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
    const node = await importFileNode(put, bytes, attributes);
    return { ...hashedOf(node), secret: secret() };
  } finally {
    await file.close();
  }
}

/** All that decides the blocks of a folder. */
interface Folder {
  readonly attributes: Attributes | undefined;
  readonly names: string[];
  readonly nodes: HashedNode[];
}

function digestOf({ attributes, names, nodes }: Folder): string {
  const sizes = nodes.map(({ size }) => size);
  // A CID states its own length, so the keys need no separator.
  const keys = nodes.map(({ key }) => key).join('');
  return hash('sha256', JSON.stringify([attributes, names, sizes]) + keys, 'base64');
}

async function build({ attributes, names, nodes }: Folder): Promise<BuiltFolder> {
  const children = nodes.map(({ key, size }, at): [string, TreeNode] => [
    present(names[at], 'the name of an entry'),
    { cid: cidOfWalkKey(key), size: BigInt(size) },
  ]);
  const blocks: [WalkKey, Uint8Array][] = [];
  const keep: PutBlock = async (cid, bytes) => void blocks.push([walkKey(cid), bytes]);
  return { ...hashedOf(await importFolderNode(keep, new Map(children), attributes)), blocks };
}

/** Finds or computes the hash of each item that is a file. The hashes are in the items' order. */
async function hashFiles(
  { folder, tree, kept }: Listing,
  known: FileCache,
  onBytes: (count: number) => void,
): Promise<{ hashes: (HashedFile | undefined)[]; filesRead: number }> {
  const find = finderIn(known.files);
  const unknown: [at: number, path: string][] = [];
  const hashes = tree.items.map((item, at) => {
    const isPlain = item.type === 'file' && item.target === undefined;
    const found = kept?.get(item.path) ?? (isPlain ? find(item) : undefined);
    if (isPlain && found === undefined) unknown.push([at, join(folder, item.path)]);
    return found;
  });
  const preserves = tree.attributes !== undefined;
  const queue = unknown.values();
  const failed = new AbortController();
  async function work(): Promise<void> {
    for (const [at, path] of queue) {
      failed.signal.throwIfAborted();
      hashes[at] = await readBlocks(path, async () => undefined, preserves, onBytes);
    }
  }
  await Promise.all(Array.from({ length: filesAtOnce }, work)).finally(() => failed.abort());
  return { hashes, filesRead: unknown.length };
}

export async function localDagOf(
  listing: Listing,
  known: FileCache,
  onBytes: (count: number) => void,
): Promise<LocalDag> {
  const { folder, tree, listedMs, kept } = listing;
  const { hashes, filesRead } = await hashFiles(listing, known, onBytes);
  const settled: [TreeItem, HashedFile][] = [];
  const secrets = new Map<string, string>();
  const files = new Map<WalkKey, string>();
  const repeated = new Set<WalkKey>();
  const folderBlocks = new Map<WalkKey, Uint8Array>();
  const top: Folder = { attributes: tree.attributes, names: [], nodes: [] };
  const folders = new Map<string, Folder>([['', top]]);
  const builtBefore = new Map(known.folders);
  const built = new Map<string, BuiltFolder>();
  const keep: PutBlock = async (cid, bytes) => void folderBlocks.set(walkKey(cid), bytes);

  function link(path: string, node: HashedNode): void {
    const at = path.lastIndexOf('/');
    const parent = present(folders.get(path.slice(0, Math.max(0, at))), 'a listed folder');
    parent.names.push(path.slice(at + 1));
    parent.nodes.push(node);
  }

  function addFile(item: TreeItem, file: HashedFile): void {
    if (isSettled(item, listedMs) && !kept?.has(item.path)) settled.push([item, file]);
    const count = files.size;
    files.set(file.key, item.path);
    if (files.size === count) repeated.add(file.key);
    if (file.secret !== null) secrets.set(item.path, file.secret);
    link(item.path, file);
  }

  async function finish(entries: Folder): Promise<HashedNode> {
    const digest = digestOf(entries);
    const node = builtBefore.get(digest) ?? (await build(entries));
    built.set(digest, node);
    for (const [key, bytes] of node.blocks) folderBlocks.set(key, bytes);
    return node;
  }

  for (const [at, item] of tree.items.entries()) {
    const { path, type, target = '', attributes } = item;
    const file = hashes[at];
    if (type === 'directory') folders.set(path, { attributes, names: [], nodes: [] });
    else if (file !== undefined) addFile(item, file);
    else link(path, hashedOf(await storeSymlink(keep, shapeOf(), target, attributes)));
  }
  // A listing has each folder before what is in it.
  for (const [path, entries] of [...folders].slice(1).reverse()) link(path, await finish(entries));
  const root = cidOfWalkKey((await finish(top)).key);
  const cache: FileCache = { files: fileTableOf(settled), folders: [...built] };
  const preserves = tree.attributes !== undefined;
  return { root, preserves, folderBlocks, folder, files, repeated, secrets, filesRead, cache };
}
