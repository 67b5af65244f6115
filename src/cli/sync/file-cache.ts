/**
 * Remembers the CID of each file and the blocks of each folder between syncs, so that an unchanged
 * file is not read and an unchanged folder is not encoded. The cache says nothing about what the
 * cluster has. Losing it only costs time.
 */
import { hash } from 'node:crypto';
import { mkdir, readFile, realpath, rename, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { crc32 } from 'node:zlib';
import { decode as decodeCbor, encode } from 'cborg';
import { cacheFolder, homeFolder } from '#base/system/home.ts';
import type { WalkKey } from '#content/ipld/dag-walk.ts';
import type { Io } from '../io.ts';
import { type FileTable, fileTableOf, type HashedNode } from './file-table.ts';

/** Change it with the layout, and whenever a file or folder would get other blocks. */
const format = 2;
const checksumBytes = 4;

export interface BuiltFolder extends HashedNode {
  /** One block, or the shards of a large folder. */
  readonly blocks: readonly (readonly [WalkKey, Uint8Array])[];
}

export interface FileCache {
  readonly files: FileTable;
  /** Each has the digest of all that it was built from, so none can be out of date. */
  readonly folders: readonly (readonly [digest: string, folder: BuiltFolder])[];
}

export const emptyCache: FileCache = { files: fileTableOf([]), folders: [] };

/** null for a user without a home folder. */
export async function cacheFileOf(folder: string, env: Io['env']): Promise<string | null> {
  if (!env.XDG_CACHE_HOME && homeFolder(env) === null) return null;
  return join(cacheFolder(env, ''), 'sync', hash('sha256', await realpath(folder)));
}

/** The checksum starts from the format's number, so that a cache of another format fails it too. */
function checksumOf(body: Uint8Array): Buffer {
  const checksum = Buffer.alloc(checksumBytes);
  checksum.writeUInt32LE(crc32(body, format));
  return checksum;
}

/** A cache that is missing or damaged is empty. */
export async function readCache(file: string | null): Promise<FileCache> {
  if (file === null) return emptyCache;
  try {
    const bytes = await readFile(file);
    const body = bytes.subarray(checksumBytes);
    return checksumOf(body).equals(bytes.subarray(0, checksumBytes))
      ? decodeCbor(body)
      : emptyCache;
  } catch {
    return emptyCache;
  }
}

export async function writeCache(file: string | null, cache: FileCache): Promise<void> {
  if (file === null) return;
  const body = encode(cache);
  const draft = `${file}.${process.pid}`;
  await mkdir(dirname(file), { recursive: true, mode: 0o700 });
  await writeFile(draft, [checksumOf(body), body], { mode: 0o600 });
  await rename(draft, file);
}
