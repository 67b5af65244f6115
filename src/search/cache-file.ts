/**
 * Writes a downloaded file with a pinned hash into a cache that several agents share. There is no
 * fsync: a file that a power cut has torn fails its next check, and is replaced.
 */

import { randomUUID } from 'node:crypto';
import { readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { freeBytesOf } from '#base/system/disk-space.ts';

/** Removes the drafts of killed writers and of running ones, which `writeCached` allows for. */
async function removeDrafts(path: string): Promise<void> {
  for (const name of await readdir(dirname(path)))
    if (name.startsWith(`${basename(path)}.`) && name.endsWith('.part'))
      await rm(join(dirname(path), name), { force: true });
}

/** Asked before a download, which would otherwise be repeated in vain at every attempt. */
export async function needCacheRoom(path: string, bytes: number): Promise<void> {
  const folder = dirname(path);
  if ((await freeBytesOf(folder)) >= bytes) return;
  await removeDrafts(path);
  if ((await freeBytesOf(folder)) >= bytes) return;
  const size = `${Math.ceil(bytes / 1e6)} MB`;
  throw new Error(`the disk of ${folder} is too full for ${basename(path)} (${size})`);
}

export async function writeCached(path: string, content: Buffer, mode = 0o666): Promise<void> {
  const draft = `${path}.${randomUUID()}.part`;
  try {
    await writeFile(draft, content, { mode });
    await rename(draft, path);
  } catch (thrown) {
    await rm(draft, { force: true });
    // A writer that finished first has removed this draft.
    const written = await readFile(path).catch(() => null);
    if (!written?.equals(content)) throw thrown;
  }
  await removeDrafts(path);
}
