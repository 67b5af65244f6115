/**
 * Local files for `add` and `get`. A tree is listed in a fixed order and read as a stream.
 * Downloaded names cannot escape their folder.
 */
import { isUtf8 } from 'node:buffer';
import {
  chmodSync,
  closeSync,
  constants,
  lstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readlinkSync,
  type Stats,
  writeFileSync,
} from 'node:fs';
import { mkdir, rename, stat, symlink } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import type { Readable } from 'node:stream';
import { present } from '#base/assert.ts';
import { systemCode } from '#base/error.ts';
import { syncPath } from '#base/system/durable-file.ts';
import { isExcluded, spellingsOf } from '#base/system/exclude.ts';
import { systemReason } from '#base/system-reason.ts';
import { type Attributes, attributesOfStats } from '#content/ipld/attributes.ts';
import { createPace, type Pace } from '#content/ipld/pace.ts';
import { pathInside, readTar, type TarItem, writeTar } from '#content/ipld/tar-folder.ts';
import { intoFile, writeAtomically } from './atomic-output.ts';
import { ExitError } from './exit-code.ts';
import { draftMode, restoreAttributes, restoreMtime } from './restore-attributes.ts';
import { openStable, unreadablePath } from './stable-file.ts';

export interface TreeItem extends TarItem {
  /** For a file in a folder: what changes whenever its content does. */
  readonly version?: { readonly inode: number; readonly mtimeMs: number; readonly ctimeMs: number };
  /** The text of a symbolic link. */
  readonly target?: string;
}

export interface Tree {
  readonly isFolder: boolean;
  readonly items: readonly TreeItem[];
  readonly files: number;
  readonly bytes: number;
  /**
   * The attributes of the top file or folder. Only a tree that is listed with `preserve` has them.
   */
  readonly attributes?: Attributes | undefined;
  /** Devices, which are not added, and links unless they are preserved. */
  readonly skipped: readonly string[];
  /** The entries of `skipped` that are symbolic links. */
  readonly links: ReadonlySet<string>;
  /** The files that lose their executable bit, because modes are not preserved. */
  readonly executables: readonly string[];
  /** The included entries whose name starts with a dot, without what is inside them. */
  readonly hidden: readonly string[];
  /** The entries that are left out because their name starts with a dot. */
  readonly hiddenLeftOut: readonly string[];
  /** The globs of `exclude` that matched no entry. */
  readonly unmatched: readonly string[];
}

export interface TreeFilter {
  /** Whether entries whose name starts with a dot are included. @default true */
  readonly hidden?: boolean | undefined;
  readonly exclude?: readonly string[] | undefined;
  /** Leaves out the entries that it refuses, without a notice. */
  readonly includes?: ((path: string) => boolean) | undefined;
  /** Whether `/.well-known`, which sites need, is included although hidden entries are not. */
  readonly keepsWellKnown?: boolean;
  /** Whether symbolic links are included, and entries have their attributes. */
  readonly preserve?: boolean | undefined;
}

interface Glob {
  readonly text: string;
  readonly spellings: readonly string[];
  hasMatched: boolean;
}

interface Walk {
  readonly top: string;
  readonly filter: TreeFilter;
  readonly items: TreeItem[];
  readonly skipped: string[];
  readonly links: Set<string>;
  readonly executables: string[];
  readonly hidden: string[];
  readonly hiddenLeftOut: string[];
  readonly globs: readonly Glob[];
  readonly pace: Pace;
}

/** No name in a path of this length can be too long to be stored. */
const shortPathMax = 85;

const notUtf8 = 'the name is not UTF-8, so it cannot be stored; rename it, for example with convmv';

/** Lists everything below `path`; throws `not found` if it does not exist. */
export async function localTreeOf(path: string, filter: TreeFilter = {}): Promise<Tree> {
  const top = await stat(path, { bigint: true }).catch((cause: unknown) => {
    if (!['ENOENT', 'ENOTDIR'].includes(systemCode(cause))) throw unreadablePath(path, cause);
    // Node has replaced the invalid bytes of the argument.
    if (path.includes('\ufffd')) throw new ExitError('usage', `${path}: not found, or ${notUtf8}`);
    throw new ExitError('not found', `${path}: ${systemReason(cause)}`, { cause });
  });
  const globs = (filter.exclude ?? []).map(
    (text): Glob => ({ text, spellings: spellingsOf(text, path), hasMatched: false }),
  );
  const found: Walk = {
    top: path,
    filter,
    items: [],
    skipped: [],
    links: new Set(),
    executables: [],
    hidden: [],
    hiddenLeftOut: [],
    globs,
    pace: createPace(),
  };
  const { items, skipped, links, executables, hidden, hiddenLeftOut } = found;
  if (top.isFile()) items.push({ path: '', type: 'file', bytes: Number(top.size) });
  else if (top.isDirectory()) await walk(found, '');
  else
    throw new ExitError('usage', `${path} is neither a file nor a folder; - reads standard input`);
  if (top.isFile() && !filter.preserve && Number(top.mode) & constants.S_IXUSR)
    executables.push(basename(path));
  const files = items.filter(({ type, symlink }) => type === 'file' && !symlink);
  return {
    attributes: filter.preserve ? attributesOfStats(top) : undefined,
    isFolder: top.isDirectory(),
    items,
    files: files.length,
    bytes: files.reduce((sum, { bytes }) => sum + bytes, 0),
    skipped,
    links,
    executables,
    hidden,
    hiddenLeftOut,
    unmatched: globs.filter(({ hasMatched }) => !hasMatched).map(({ text }) => text),
  };
}

const escaped = (name: Buffer): string =>
  name
    .toString('latin1')
    .replace(/[\x80-\xff]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16)}`);

/** Blocks, because a trip to the thread pool takes longer than the call. */
function infoOf(folder: string, name: string | Buffer): Stats {
  const path =
    typeof name === 'string'
      ? `${folder}/${name}`
      : Buffer.concat([Buffer.from(`${folder}/`), name]);
  try {
    return lstatSync(path);
  } catch (cause) {
    throw unreadablePath(path.toString(), cause);
  }
}

/** What `preserve` adds to an item. Plain stats have no exact time, but are faster to make. */
function preservedOf(path: string): Pick<TreeItem, 'attributes' | 'symlink' | 'target'> {
  try {
    const info = lstatSync(path, { bigint: true });
    const attributes = attributesOfStats(info);
    if (!info.isSymbolicLink()) return { attributes };
    const target = readlinkSync(path, 'buffer');
    if (isUtf8(target)) return { attributes, symlink: true, target: target.toString() };
  } catch (cause) {
    throw unreadablePath(path, cause);
  }
  throw new ExitError('usage', `${path}: the link's target is not UTF-8, so it cannot be stored`);
}

function excludes({ globs }: Walk, path: string, isFolder: boolean): boolean {
  const matching = globs.filter(({ spellings }) => isExcluded(spellings, path, isFolder));
  for (const glob of matching) glob.hasMatched = true;
  return matching.length > 0;
}

/** In the order of their bytes. Only a name that is not UTF-8 is a Buffer. */
function namesIn(folder: string, below: string): (string | Buffer)[] {
  try {
    const names = readdirSync(folder);
    // Below the surrogates, strings sort as their bytes do, and no invalid byte was replaced.
    if (!names.some((name) => /[\ud800-\uffff]/.test(name))) return names.sort();
    const exact = readdirSync(folder, 'buffer').sort(Buffer.compare);
    return exact.map((name) => (isUtf8(name) ? name.toString() : name));
  } catch (cause) {
    throw unreadablePath(folder, cause, below === '' ? null : below);
  }
}

async function walk(found: Walk, below: string): Promise<void> {
  const { top, items } = found;
  const { hidden = true, keepsWellKnown = false, includes, preserve } = found.filter;
  const folder = join(top, below);
  await found.pace();
  for (const raw of namesIn(folder, below)) {
    const name = raw.toString();
    const isHidden = name.startsWith('.');
    const path = below === '' ? name : `${below}/${name}`;
    if (excludes(found, path, false)) continue;
    if (includes?.(path) === false) {
      excludes(found, path, true); // so that a glob for this folder counts as matched
      continue;
    }
    if (isHidden && !hidden && !(keepsWellKnown && path === '.well-known')) {
      if (!excludes(found, path, true)) found.hiddenLeftOut.push(path);
      continue;
    }
    const info = infoOf(folder, raw);
    if (info.isDirectory() && excludes(found, path, true)) continue;
    if (!info.isDirectory() && !info.isFile() && !(preserve && info.isSymbolicLink())) {
      found.skipped.push(path);
      if (info.isSymbolicLink()) found.links.add(path);
      continue;
    }
    if (typeof raw !== 'string')
      throw new ExitError('usage', `${join(folder, escaped(raw))}: ${notUtf8}`);
    if (path.length > shortPathMax) pathInside(path, 'file');
    if (isHidden && !/(^|\/)\./.test(below)) found.hidden.push(path);
    const preserved = preserve ? preservedOf(join(top, path)) : {};
    if (info.isDirectory()) {
      items.push({ path, type: 'directory', bytes: 0, ...preserved });
      await walk(found, path);
    } else {
      if (!preserve && info.mode & constants.S_IXUSR) found.executables.push(path);
      const version = { inode: info.ino, mtimeMs: info.mtimeMs, ctimeMs: info.ctimeMs };
      const bytes = preserved.symlink ? 0 : info.size;
      items.push({ path, type: 'file', bytes, version, ...preserved });
    }
  }
}

/** Streams one version of a file, or its first `bytesMax` bytes, and reports progress. */
export async function* readLocalFile(
  path: string,
  onBytes: (count: number) => void,
  bytesMax = Infinity,
): AsyncIterable<Uint8Array> {
  const file = await openStable(path, true);
  try {
    yield* file.read(onBytes, bytesMax);
  } finally {
    await file.close();
  }
}

/** Opens each file when it is sent, so that its size and its bytes belong to the same version. */
async function* opened(top: string, { items, attributes: own }: Tree) {
  const itself: TreeItem[] = own
    ? [{ path: '', type: 'directory', bytes: 0, attributes: own }]
    : [];
  for (const item of itself.concat(items)) {
    const isFile = item.type === 'file' && !item.symlink;
    const file = isFile ? await openStable(join(top, item.path), false) : null;
    const attributes = own && file ? attributesOfStats(file.stats) : item.attributes;
    try {
      yield { ...item, bytes: file?.bytes ?? 0, attributes, file };
    } finally {
      await file?.close();
    }
  }
}

/** The folder as an archive, each file as it is when it is sent. */
export function tarOfLocalTree(
  path: string,
  tree: Tree,
  onBytes: (count: number) => void,
): Readable {
  return writeTar(opened(path, tree), ({ file, bytes, target }) =>
    target === undefined
      ? present(file, 'the open file').read(onBytes, bytes)
      : Buffer.from(target),
  );
}

async function* openedFiles(paths: readonly string[]) {
  for (const path of paths) {
    const file = await openStable(path, true);
    try {
      yield { path: basename(path), type: 'file' as const, bytes: file.bytes, file };
    } finally {
      await file.close();
    }
  }
}

/** The files as an archive, each under its base name. */
export const tarOfFiles = (paths: readonly string[], onBytes: (count: number) => void): Readable =>
  writeTar(openedFiles(paths), ({ file, bytes }) => file.read(onBytes, bytes));

export async function* countBytes(
  source: AsyncIterable<Uint8Array>,
  onBytes: (count: number) => void,
) {
  for await (const chunk of source) {
    onBytes(chunk.length);
    yield chunk;
  }
}

/** Writes a file, which gets its name only when it is complete and synced. */
export const writeFileWhole = (
  path: string,
  source: AsyncIterable<Uint8Array>,
  onBytes: (count: number) => void,
  attributes?: Attributes,
): Promise<void> =>
  writeAtomically(path, async (draft) => {
    await intoFile(draft, countBytes(source, onBytes), draftMode(attributes, 0o666));
    await syncPath(draft);
    restoreAttributes(draft, attributes);
    await rename(draft, path);
  });

/** Blocks, because a small file takes less time than its three trips to the thread pool. */
async function unpackFile(
  path: string,
  content: AsyncIterable<Uint8Array>,
  attributes?: Attributes,
): Promise<void> {
  const file = openSync(path, 'wx', draftMode(attributes, 0o666));
  try {
    for await (const chunk of content) writeFileSync(file, chunk);
  } finally {
    closeSync(file);
  }
  restoreAttributes(path, attributes);
}

/** Unpacks a tar stream into a new folder, which appears only when it is complete. */
export const writeFolderWhole = (
  path: string,
  source: Readable,
  onBytes: (count: number) => void,
): Promise<void> =>
  writeAtomically(path, async (draft) => {
    await mkdir(draft);
    let made = draft;
    const symlinks: { at: string; target: string; attributes: Attributes | undefined }[] = [];
    const folders = new Map<string, Attributes>();
    const entries = readTar(source, { takesSymlinks: true, attributes: 'stored' });
    for await (const { path: below, content, link, attributes } of entries) {
      if (link?.type === 'hard')
        throw new ExitError('failure', `the agent sent a link at ${below}`);
      const target = join(draft, below);
      const folder = content === null && link === undefined ? target : dirname(target);
      if (folder !== made) mkdirSync(folder, { recursive: true });
      made = folder;
      if (content !== null) await unpackFile(target, countBytes(content, onBytes), attributes);
      else if (link !== undefined) symlinks.push({ at: target, target: link.target, attributes });
      else if (attributes !== undefined) {
        folders.set(below, attributes);
        if (attributes.mode !== undefined) chmodSync(target, draftMode(attributes, 0o777));
      }
    }
    // Links come after all files and folders, so that nothing is written through one.
    for (const { at, target, attributes } of symlinks) {
      await symlink(target, at);
      restoreMtime(at, attributes);
    }
    // A draft with a read-only folder could not be removed. Inner folders come first.
    await rename(draft, path);
    for (const [below, attributes] of [...folders].reverse())
      restoreAttributes(join(path, below), attributes);
  });
