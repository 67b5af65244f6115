/**
 * Remembers the CID of each file of a folder between syncs, so that an unchanged file is not read.
 * The cache says nothing about what the cluster has. Losing it only costs time.
 */
import { hash } from 'node:crypto';
import { mkdir, readFile, realpath, rename, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { CID } from 'multiformats/cid';
import { z } from 'zod';
import type { TreeNode } from '../../content/formats/unixfs-import.ts';
import { cacheFolder, homeFolder } from '../../system/home.ts';
import type { Io } from '../io.ts';
import type { TreeItem } from '../local-tree.ts';

/** File times advance in ticks of up to 2 s, and a second write in one tick may not change them. */
const tickMsMax = 2000;

const cacheSchema = z.array(
  z.tuple([z.string(), z.base64(), z.int().min(0), z.string().nullable()]),
);

export interface HashedFile extends TreeNode {
  /** What `secretIn` says of its content. */
  readonly secret: string | null;
}

/** The hashed files, by their `stampOf`. */
export type FileCache = ReadonlyMap<string, HashedFile>;

/**
 * Changes whenever a file's CID does. It lacks the time of a folder, which also changes with files
 * that are left out or never rest.
 */
export function stampOf({ path, bytes, version, attributes }: TreeItem): string {
  const stamp = `${bytes} ${version?.inode} ${version?.mtimeMs} ${version?.ctimeMs} ${path}`;
  return attributes === undefined ? stamp : `mode ${attributes.mode} ${stamp}`;
}

/** Whether a write after `listedMs` is certain to change the stamp. */
export const isSettled = ({ version }: TreeItem, listedMs: number): boolean =>
  version !== undefined && version.ctimeMs < listedMs - tickMsMax;

/** null for a user without a home folder. */
export async function cacheFileOf(folder: string, env: Io['env']): Promise<string | null> {
  if (!env.XDG_CACHE_HOME && homeFolder(env) === null) return null;
  return join(cacheFolder(env, ''), 'sync', `${hash('sha256', await realpath(folder))}.json`);
}

/** A cache that is missing or damaged is empty. */
export async function readCache(file: string | null): Promise<FileCache> {
  if (file === null) return new Map();
  try {
    const rows = cacheSchema.parse(JSON.parse(await readFile(file, 'utf8')));
    return new Map(
      rows.map(([stamp, cid, size, secret]) => [
        stamp,
        { cid: CID.decode(Buffer.from(cid, 'base64')), size: BigInt(size), secret },
      ]),
    );
  } catch {
    return new Map();
  }
}

export async function writeCache(file: string | null, cache: FileCache): Promise<void> {
  if (file === null) return;
  const rows = [...cache].map(([stamp, { cid, size, secret }]) => [
    stamp,
    Buffer.from(cid.bytes).toString('base64'),
    Number(size),
    secret,
  ]);
  const draft = `${file}.${process.pid}`;
  await mkdir(dirname(file), { recursive: true, mode: 0o700 });
  await writeFile(draft, JSON.stringify(rows), { mode: 0o600 });
  await rename(draft, file);
}
