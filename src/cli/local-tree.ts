/**
 * Local files for `add` and `get`. A tree is listed in a fixed order and read as a stream.
 * Downloaded names cannot escape their folder.
 */
import { createReadStream } from 'node:fs';
import { lstat, mkdir, readdir, rename, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Readable } from 'node:stream';
import { errorText } from '../base/error.ts';
import { readTar, type TarItem, writeTar } from '../http/tar-folder.ts';
import { syncPath } from '../system/durable-file.ts';
import { intoFile, writeAtomically } from './atomic-output.ts';
import { ExitError } from './exit-code.ts';

export interface Tree {
  readonly isFolder: boolean;
  readonly items: readonly TarItem[];
  readonly files: number;
  readonly bytes: number;
  /** Links and devices, which are not added. */
  readonly skipped: readonly string[];
}

/** Lists everything below `path`; throws `not found` if it does not exist. */
export async function treeOf(path: string): Promise<Tree> {
  const top = await stat(path).catch((cause: NodeJS.ErrnoException) => {
    const why = cause.code === 'ENOENT' ? 'no such file or folder' : cause.message;
    throw new ExitError('not found', `${path}: ${why}`, { cause });
  });
  const items: TarItem[] = [];
  const skipped: string[] = [];
  if (top.isFile()) items.push({ path: '', type: 'file', bytes: top.size });
  else if (top.isDirectory()) await walk(path, '', items, skipped);
  else throw new ExitError('usage', `${path} is neither a file nor a folder`);
  const files = items.filter(({ type }) => type === 'file');
  return {
    isFolder: top.isDirectory(),
    items,
    files: files.length,
    bytes: files.reduce((sum, { bytes }) => sum + bytes, 0),
    skipped,
  };
}

async function walk(top: string, below: string, items: TarItem[], skipped: string[]) {
  for (const name of (await readdir(join(top, below))).sort()) {
    const path = below === '' ? name : `${below}/${name}`;
    const info = await lstat(join(top, path));
    if (info.isDirectory()) {
      items.push({ path, type: 'directory', bytes: 0 });
      await walk(top, path, items, skipped);
    } else if (info.isFile()) items.push({ path, type: 'file', bytes: info.size });
    else skipped.push(path);
  }
}

/** Streams a file, or its first `bytesMax` bytes, and reports progress to `onBytes`. */
export async function* bytesOf(
  path: string,
  onBytes: (count: number) => void,
  bytesMax = Infinity,
): AsyncIterable<Uint8Array> {
  if (bytesMax === 0) return;
  try {
    const options = { highWaterMark: 256 * 1024, end: bytesMax - 1 };
    for await (const chunk of createReadStream(path, options)) {
      onBytes((chunk as Uint8Array).length);
      yield chunk as Uint8Array;
    }
  } catch (cause) {
    const why = errorText(cause);
    throw new ExitError('failure', `${path} can't be read: ${why}`, { cause });
  }
}

/** Streams exactly the listed size, which the tar header has already announced. */
async function* asListed(path: string, bytes: number, onBytes: (count: number) => void) {
  let left = bytes;
  for await (const chunk of bytesOf(path, onBytes, bytes)) {
    left -= chunk.length;
    yield chunk;
  }
  if (left === 0) return;
  const why = `became shorter while it was added: ${bytes - left} of ${bytes} bytes are left`;
  throw new ExitError('failure', `${path} ${why}`);
}

/** The folder as an archive, each file with the bytes that it had when it was listed. */
export function tarOf(path: string, tree: Tree, onBytes: (count: number) => void): Readable {
  return writeTar(tree.items, (below, bytes) => asListed(join(path, below), bytes, onBytes));
}

async function* counted(source: AsyncIterable<Uint8Array>, onBytes: (count: number) => void) {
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
): Promise<void> =>
  writeAtomically(path, async (draft) => {
    await intoFile(draft, counted(source, onBytes));
    await syncPath(draft);
    await rename(draft, path);
  });

/** Unpacks a tar stream into a new folder, which appears only when it is complete. */
export const writeFolderWhole = (
  path: string,
  source: Readable,
  onBytes: (count: number) => void,
): Promise<void> =>
  writeAtomically(path, async (draft) => {
    await mkdir(draft);
    for await (const { path: below, content } of readTar(source)) {
      const target = join(draft, below);
      await mkdir(content === null ? target : dirname(target), { recursive: true });
      if (content !== null) await intoFile(target, counted(content, onBytes));
    }
    await rename(draft, path);
  });
