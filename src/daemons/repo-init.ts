/**
 * Creates a daemon's home folder crash-safely with the daemon's own `init`. An interrupted `init`
 * (full disk, power cut) leaves a partial home that cannot be resumed or distinguished from an
 * operator's. `init` therefore runs in a draft folder inside the home, and its files move up once
 * they are complete and fsynced. Existing files stay unchanged. Only drafts are ever removed.
 */
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, rename, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { syncPath } from '#base/system/durable-file.ts';

const draftPrefix = 'bellwether-draft-';
const wholeDraft = 'bellwether-whole-draft';

/** The file that marks a home as created by the agent. */
export const madeByAgent = 'made-by-bellwether';

export interface NewHome {
  /** The files that mark a complete home. They move up last. */
  readonly needs: readonly string[];
  /** Creates the given folder, which has the home's base name and does not exist yet. */
  readonly init: (draft: string) => Promise<unknown>;
}

const isMade = (home: string, needs: readonly string[]): boolean =>
  needs.every((name) => existsSync(join(home, name)));

/** Moves a complete draft into the home, even one of an earlier start, and removes all drafts. */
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

/** `init` does not fsync its files, so a power cut could leave them empty. */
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
