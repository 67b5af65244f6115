/**
 * Files that outlive a power cut. What is written has its name only once it is on the disk, so
 * that name stands for all of the old text or all of the new, never for an empty file; and it is on
 * the disk when the call returns. The `Sync` forms are for threads and commands that carry no
 * heartbeats: a busy disk takes seconds.
 */
import { closeSync, fsyncSync, openSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { copyFile, mkdir, open, rename, rm, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';

const draftOf = (path: string): string => `${path}.tmp`;

/** What is in a file, or which names a folder has. */
export async function syncPath(path: string): Promise<void> {
  const file = await open(path, 'r');
  try {
    await file.sync();
  } finally {
    await file.close();
  }
}

export function syncPathSync(path: string): void {
  const file = openSync(path, 'r');
  try {
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
}

/** For its owner only, as is a folder that is made for it. */
export async function writeDurably(path: string, data: string | Uint8Array): Promise<void> {
  const draft = draftOf(path);
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  try {
    await writeFile(draft, data, { mode: 0o600, flush: true });
    await rename(draft, path);
  } catch (thrown) {
    // It would take room on a disk that may be full.
    await rm(draft, { force: true });
    throw thrown;
  }
  await syncPath(dirname(path));
}

export function writeDurablySync(path: string, data: string | Uint8Array, mode = 0o600): void {
  const draft = draftOf(path);
  try {
    writeFileSync(draft, data, { mode, flush: true });
    renameSync(draft, path);
  } catch (thrown) {
    rmSync(draft, { force: true });
    throw thrown;
  }
  syncPathSync(dirname(path));
}

/** A copy to go back to, before the original changes. */
export async function copyDurably(from: string, to: string): Promise<void> {
  await copyFile(from, to);
  await syncPath(to);
  await syncPath(dirname(to));
}
