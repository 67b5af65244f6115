/**
 * Imports files as UnixFS under an import profile, and shards large directories. Files are read one
 * after the other, as streams must be, and stored several at once. Memory is bounded by the
 * stream's window and the store's writes, not by file sizes; the tree of names is held in memory.
 */

import { Readable } from 'node:stream';
import { type ImporterOptions, type ImportResult, importer } from 'ipfs-unixfs-importer';
import { pipe } from 'it-pipe';
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { present } from '#base/assert.ts';
import { AgentError } from '#base/error.ts';
import type { AddEntry, SmallFile } from '../api.ts';
import { type Attributes, attributeFields } from './attributes.ts';
import { countFolderLinks, misbuilt } from './built-nodes.ts';
import { rawCode } from './cid-text.ts';
import { checkPaths, entryNames } from './entry-path.ts';
import {
  type FileNode,
  type PutBlock,
  storeFile,
  storeSymlink,
  storeWithAttributes,
} from './file-nodes.ts';
import {
  type ImportProfile,
  importProfileDefault,
  isOneRawBlock,
  shapeOf,
} from './import-profile.ts';

const filesAtOnceMax = 8;
/** The default profile shards a folder whose block would be larger. */
const flatFolderBytesMax = 256 * 1024;

export interface Imported {
  readonly root: CID;
  readonly bytes: number;
  readonly files: number;
}

type Progress = (bytes: number) => void;

async function* countingContent(content: AsyncIterable<Uint8Array>, onBytes: Progress) {
  for await (const chunk of content) {
    onBytes(chunk.length);
    yield chunk;
  }
}

/** A stored file, or (with null) a folder that has yet to be made. */
interface Stored {
  readonly path: string;
  readonly file: FileNode | null;
  /** For a hard link: the path of its file, which may still be on its way. */
  readonly sameAs?: string;
  /** The attributes of a folder. */
  readonly attributes?: Attributes | undefined;
}

type Target = Parameters<typeof importer>[1];

const folderOptionsOf = (profile: ImportProfile, reservedBytes: number): ImporterOptions =>
  profile === 'unixfs-v1-2025'
    ? { profile, shardSplitThresholdBytes: flatFolderBytesMax - reservedBytes }
    : { profile: 'unixfs-v0-2015', cidVersion: shapeOf(profile).cidVersion };

/** Stores up to `filesAtOnceMax` files concurrently and yields each as it completes. */
async function* importFiles(
  entries: AsyncIterable<AddEntry>,
  storeOne: (entry: AddEntry) => Promise<Stored>,
): AsyncGenerator<Stored> {
  const active = new Set<Promise<void>>();
  const done: Stored[] = [];
  let failure: { error: unknown } | null = null;
  for await (const entry of entries) {
    const work: Promise<void> = storeOne(entry)
      .then(
        (result) => void done.push(result),
        (error: unknown) => {
          failure ??= { error };
        },
      )
      .finally(() => active.delete(work));
    active.add(work);
    if (active.size >= filesAtOnceMax) await Promise.race(active);
    if (failure !== null) break;
    yield* done.splice(0);
  }
  await Promise.all(active);
  if (failure !== null) throw present<{ error: unknown }>(failure, 'the failure').error;
  yield* done.splice(0);
}

/** Gives each hard link the result of its file, once all files are stored. */
async function* withHardLinks(
  stored: AsyncIterable<Stored>,
  onCopy: (file: FileNode) => void,
): AsyncGenerator<Stored> {
  const files = new Map<string, FileNode>();
  const links = new Map<string, string>();
  for await (const one of stored) {
    if (one.file !== null) files.set(one.path, one.file);
    if (one.sameAs === undefined) yield one;
    else links.set(one.path, links.get(one.sameAs) ?? one.sameAs);
  }
  for (const [path, target] of links) {
    const file = present(files.get(target), 'the file of a hard link');
    onCopy(file);
    yield { path, file };
  }
}

export async function importUnixfs(
  put: PutBlock,
  entries: AsyncIterable<AddEntry>,
  onProgress: Progress,
  profile: ImportProfile = importProfileDefault,
): Promise<Imported> {
  const shape = shapeOf(profile);
  let bytes = 0;
  let files = 0;
  const onBytes = (count: number): void => {
    bytes += count;
    onProgress(bytes);
  };

  const onCopy = (file: FileNode): void => {
    files += 1;
    onBytes(file.bytes);
  };

  async function storeOne({ path, content, link, attributes }: AddEntry): Promise<Stored> {
    if (link?.type === 'hard') return { path, file: null, sameAs: link.target };
    if (link !== undefined)
      return { path, file: await storeSymlink(put, shape, link.target, attributes) };
    if (content === null) return { path, file: null, attributes };
    files += 1;
    return {
      path,
      file: await storeFile(put, shape, countingContent(content, onBytes), attributes),
    };
  }

  const root = await pipe(
    entries,
    checkPaths,
    (checked) => importFiles(checked, storeOne),
    (stored) => withHardLinks(stored, onCopy),
    (stored) => buildTree(stored, (children, own) => makeFolder(put, children, profile, own)),
  );
  return { root, bytes, files };
}

/** With raw leaves, a file that fits into one block is that block. */
export async function importSmallFile(
  put: PutBlock,
  { path, bytes }: SmallFile,
  profile: ImportProfile = importProfileDefault,
): Promise<Imported> {
  if (!isOneRawBlock(bytes.length, profile)) {
    const entries = Readable.from([{ path, content: Readable.from([bytes]) }]);
    return importUnixfs(put, entries, () => undefined, profile);
  }
  entryNames(path);
  const root = CID.createV1(rawCode, await sha256.digest(bytes));
  await put(root, bytes);
  return { root, bytes: bytes.length, files: 1 };
}

/** Maps a folder's path ('' for the top level) to its entries by name. */
type Folders = Map<string, Map<string, ImportResult>>;

function splitPath(path: string): readonly [folder: string, name: string] {
  const at = path.lastIndexOf('/');
  return [path.slice(0, Math.max(0, at)), path.slice(at + 1)];
}

/** Returns a folder's entries, creating it if needed. Parents precede children in the map. */
function childrenOf(folders: Folders, path: string): Map<string, ImportResult> {
  const known = folders.get(path);
  if (known !== undefined) return known;
  if (path !== '') childrenOf(folders, splitPath(path)[0]);
  const made = new Map<string, ImportResult>();
  folders.set(path, made);
  return made;
}

/**
 * Builds the directory tree. A single top-level entry is the root, and several get a wrapping
 * directory. Each directory is built after all of its entries. The importer's own tree builder
 * loses entries if a directory follows its files or grows after another was sharded, and it never
 * shards a directory of directories.
 */
async function buildTree(
  stored: AsyncIterable<Stored>,
  folderOf: (
    children: ReadonlyMap<string, ImportResult>,
    own?: Attributes,
  ) => Promise<ImportResult>,
): Promise<CID> {
  const folders: Folders = new Map();
  const attributesByPath = new Map<string, Attributes>();
  for await (const { path, file, attributes } of stored) {
    if (attributes !== undefined) attributesByPath.set(path, attributes);
    const [folder, name] = splitPath(path);
    if (file === null) childrenOf(folders, path);
    else childrenOf(folders, folder).set(name, file);
  }
  const top = childrenOf(folders, '');
  for (const [path, children] of [...folders].reverse()) {
    if (path === '') continue;
    const [folder, name] = splitPath(path);
    childrenOf(folders, folder).set(name, await folderOf(children, attributesByPath.get(path)));
  }
  const [only] = top.values();
  if (only === undefined) throw new AgentError('bad-request', 'entries: nothing to add');
  return (top.size === 1 ? only : await folderOf(top)).cid;
}

function makeFolder(
  put: PutBlock,
  children: ReadonlyMap<string, ImportResult>,
  profile: ImportProfile,
  attributes?: Attributes,
): Promise<ImportResult> {
  const options = folderOptionsOf(profile, attributes ? attributeFields(attributes).length : 0);
  const build = (own: PutBlock): Promise<ImportResult> => makePlainFolder(own, children, options);
  return attributes === undefined ? build(put) : storeWithAttributes(put, attributes, build);
}

async function makePlainFolder(
  put: PutBlock,
  children: ReadonlyMap<string, ImportResult>,
  options: ImporterOptions,
): Promise<ImportResult> {
  // Every block but the root is itself the target of one link.
  let entries = 1;
  const blocks = {
    put: async (cid: CID, block: Uint8Array): Promise<CID> => {
      const links = await countFolderLinks(cid, block);
      entries += links - 1;
      await put(cid, block);
      return cid;
    },
  };
  // The importer's own types ask for a whole store; it only ever puts.
  const results = importer([], blocks as unknown as Target, {
    ...options,
    wrapWithDirectory: true,
    // All in it is stored already: its results go straight to the tree builder.
    dagBuilder: async function* () {
      for (const [path, made] of children) yield async () => ({ ...made, path });
    },
  });
  for await (const made of results) {
    if (made.path !== '') continue;
    if (entries === children.size) return made;
    throw misbuilt(made.cid, `it has ${entries} entries, not ${children.size}`);
  }
  throw new AgentError('internal', 'the importer made no folder');
}

/** A file or folder as its parent links to it. `size` is that of all its blocks. */
export type TreeNode = Pick<ImportResult, 'cid' | 'size'>;

/** One file under the default profile, for a caller that builds the tree itself. */
export const importFileNode = (
  put: PutBlock,
  content: AsyncIterable<Uint8Array>,
  attributes?: Attributes,
): Promise<TreeNode> => storeFile(put, shapeOf(), content, attributes);

/** One folder of finished entries under the default profile. */
export const importFolderNode = (
  put: PutBlock,
  children: ReadonlyMap<string, TreeNode>,
  attributes?: Attributes,
): Promise<TreeNode> => makeFolder(put, children, importProfileDefault, attributes);
