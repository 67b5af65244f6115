/**
 * The home of a daemon, made by the daemon's own `init`. One that breaks off (a full disk, a lost
 * machine) leaves half a home, which no `init` goes on with and nobody can tell from a person's. So
 * it works on a draft, in a folder of its own inside the home, and what it made moves up once it is
 * whole and on the disk. What is in the home already stays as it is: only drafts are ever removed.
 */
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, rename, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { syncPath } from '../system/durable-file.ts';

const draftPrefix = 'bellwether-draft-';
const wholeDraft = 'bellwether-whole-draft';

export interface NewHome {
  /** The files without which it is no home; they move up last. */
  readonly needs: readonly string[];
  /** Makes the folder that it is given, which has the home's name and is not there yet. */
  readonly init: (draft: string) => Promise<unknown>;
}

const isMade = (home: string, needs: readonly string[]): boolean =>
  needs.every((name) => existsSync(join(home, name)));

/** Brings home what a whole draft has, also one of an earlier start, and removes all drafts. */
async function settle(home: string, needs: readonly string[]): Promise<void> {
  const there = await readdir(home);
  if (there.includes(wholeDraft) && !isMade(home, needs)) {
    const draft = join(home, wholeDraft);
    const parts = (await readdir(draft)).filter((part) => !there.includes(part));
    parts.sort((a, b) => Number(needs.includes(a)) - Number(needs.includes(b)));
    for (const part of parts) await rename(join(draft, part), join(home, part));
    await syncPath(home);
  }
  for (const name of there)
    if (name === wholeDraft || name.startsWith(draftPrefix))
      await rm(join(home, name), { recursive: true, force: true });
}

/** `init` leaves it open when its files reach the disk; after a power cut they would be empty. */
async function syncBelow(folder: string): Promise<void> {
  for (const entry of await readdir(folder, { recursive: true, withFileTypes: true }))
    if (entry.isFile() || entry.isDirectory()) await syncPath(join(entry.parentPath, entry.name));
  await syncPath(folder);
}

/** Makes the home, or the part of it that is missing, unless all that it needs is there. */
export async function makeHome(home: string, { needs, init }: NewHome): Promise<void> {
  await mkdir(home, { recursive: true, mode: 0o700 });
  await settle(home, needs);
  if (isMade(home, needs)) return;
  const draft = join(await mkdtemp(join(home, draftPrefix)), basename(home));
  await init(draft);
  await syncBelow(draft);
  await rename(draft, join(home, wholeDraft));
  await settle(home, needs);
}
