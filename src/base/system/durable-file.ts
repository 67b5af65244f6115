/**
 * Atomic, durable file writes: write a temporary, fsync, rename, fsync the folder. After a power
 * cut the file holds either the old or the new content. The `Sync` forms can block for seconds, so
 * they must not run on the thread that carries heartbeats.
 */
import { closeSync, fsyncSync, openSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { copyFile, mkdir, open, readdir, rename, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';

const syncsAtOnce = 16;

const draftOf = (path: string): string => `${path}.tmp`;

/** Fsyncs a file or a folder. */
export async function syncPath(path: string): Promise<void> {
  const file = await open(path, 'r');
  try {
    await file.sync();
  } finally {
    await file.close();
  }
}

/** Fsyncs a folder and everything below it. Syncs that overlap share the commits of the journal. */
export async function syncTree(folder: string): Promise<void> {
  async function* pathsIn(parent: string): AsyncGenerator<string> {
    for (const entry of await readdir(parent, { withFileTypes: true }))
      yield* entry.isDirectory() ? pathsIn(join(parent, entry.name)) : [join(parent, entry.name)];
    yield parent;
  }
  const paths = pathsIn(folder);
  const lanes = Array.from({ length: syncsAtOnce }, async () => {
    for await (const path of paths) await syncPath(path);
  });
  await Promise.all(lanes);
}

export function syncPathSync(path: string): void {
  const file = openSync(path, 'r');
  try {
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
}

/** The file, and any folder made for it, is accessible to its owner only. */
export async function writeDurably(path: string, data: string | Uint8Array): Promise<void> {
  const draft = draftOf(path);
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  try {
    await writeFile(draft, data, { mode: 0o600, flush: true });
    await rename(draft, path);
  } catch (thrown) {
    // Free the space: the disk may be full.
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

/** Makes a durable backup copy before the original changes. */
export async function copyDurably(from: string, to: string): Promise<void> {
  await copyFile(from, to);
  await syncPath(to);
  await syncPath(dirname(to));
}
