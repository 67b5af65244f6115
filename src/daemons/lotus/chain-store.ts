/**
 * Replaces the chain store in a Lotus repository, so that a crash at any moment leaves the old
 * chain or the new one. A note records the stage, and the work of each stage can be repeated. Files
 * move only in `prepareStore`, which runs before each start, when no Lotus has them open.
 *
 *     ready > set-aside > import > trial > delete-old
 *                            \-------\---> delete-new > put-back
 *
 * The old files go into a subfolder of the folder that held them, because operators mount or link
 * those folders from other disks. The keystore, the token and the configuration are in none of
 * them.
 */
import { existsSync } from 'node:fs';
import { cp, lstat, mkdir, readdir, rename, rm, rmdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import { AgentError, systemCode } from '#base/error.ts';
import { syncPath, syncTree, writeDurably } from '#base/system/durable-file.ts';
import { createMutex } from '#base/system/mutex.ts';
import { checkedJson, readStoredJson } from '#base/system/stored-file.ts';

const noteSchema = z.object({
  stage: z.enum(['ready', 'set-aside', 'import', 'trial', 'delete-old', 'delete-new', 'put-back']),
  startedAt: z.string(),
  /** Where the snapshot came from, for people. */
  source: z.string(),
  /** The verified file, and the height of its head. */
  snapshot: z.string(),
  height: z.int(),
  /** The old store is deleted instead of set aside, so there is no way back. */
  discardsOld: z.boolean(),
});
export type RenewalNote = z.infer<typeof noteSchema>;
type Stage = RenewalNote['stage'];

const blocksFolder = 'datastore/chain';
const storeFolders = [blocksFolder, 'datastore/splitstore', 'datastore/f3', 'f3', 'chainindex'];
/** It names the head, but also holds payment channels. So it is copied, and stays in use. */
const metadataFolder = 'datastore/metadata';
const allFolders = [...storeFolders, metadataFolder];
const aside = 'bellwether-old';

/** What Badger, LevelDB, the split store, F3 and the chain index put into those folders. */
const namesOfLotus = [
  /^\d+\.(sst|vlog|mem|ldb|log|tmp)$/,
  /^(REWRITE-)?(MANIFEST|KEYREGISTRY|DISCARD|LOCK|LOG|CURRENT)\b/,
  /^(hot\.badger|markset\.(badger|map)|chainindex\.db)\b/,
  /^(coldset|deadset|(prune-)?checkpoint|check\.txt|debug|wal)$/,
];

const exclusive = createMutex();
const notePath = (repo: string): string => join(repo, 'bellwether-renewal.json');

export const readRenewalNote = (repo: string): RenewalNote | null =>
  readStoredJson(notePath(repo), noteSchema);

const writeNote = (repo: string, note: RenewalNote): Promise<void> =>
  writeDurably(notePath(repo), checkedJson(note));

async function removeNote(repo: string): Promise<void> {
  await rm(notePath(repo));
  await syncPath(repo);
}

function ifMissing(thrown: unknown): null {
  if (systemCode(thrown) === 'ENOENT') return null;
  throw thrown;
}

/** Runs `work` on each of these folders that exists, with the names that Lotus has made in it. */
async function inEach(
  repo: string,
  folders: readonly string[],
  work: (folder: string, names: readonly string[]) => Promise<void>,
): Promise<void> {
  for (const folder of folders.map((name) => join(repo, name))) {
    const names = await readdir(folder).catch(ifMissing);
    if (names === null) continue;
    const own = names.filter((name) => name !== aside && name !== 'lost+found');
    await work(folder, own);
    await syncPath(folder);
  }
}

async function remove(folder: string, names: readonly string[]): Promise<void> {
  for (const name of names) await rm(join(folder, name), { recursive: true, force: true });
}

async function moveAside(folder: string, names: readonly string[]): Promise<void> {
  await mkdir(join(folder, aside), { recursive: true });
  for (const name of names) await rename(join(folder, name), join(folder, aside, name));
  await syncPath(join(folder, aside));
}

async function copyAside(folder: string, names: readonly string[]): Promise<void> {
  await remove(folder, [aside]);
  await mkdir(join(folder, aside));
  for (const name of names)
    await cp(join(folder, name), join(folder, aside, name), { recursive: true });
  await syncTree(join(folder, aside));
}

async function moveBack(folder: string): Promise<void> {
  for (const name of (await readdir(join(folder, aside)).catch(ifMissing)) ?? [])
    await rename(join(folder, aside, name), join(folder, name));
  await rmdir(join(folder, aside)).catch(ifMissing);
}

/** The folder whose disk holds the blocks. */
export const blocksPath = (repo: string): string =>
  existsSync(join(repo, blocksFolder)) ? join(repo, blocksFolder) : repo;

/**
 * The space that deleting the chain store would free on the disk that holds the blocks. It follows
 * no link inside the store: `hot.badger` leads to a folder beside it, and deleting a link to any
 * other place frees nothing.
 */
export async function storeBytesOf(repo: string): Promise<number> {
  const device = (await stat(blocksPath(repo))).dev;
  const bytesByInode = new Map<number, number>();
  async function count(folder: string): Promise<void> {
    for (const name of (await readdir(folder).catch(ifMissing)) ?? []) {
      const found = await lstat(join(folder, name)).catch(ifMissing);
      if (found?.dev === device) bytesByInode.set(found.ino, 512 * found.blocks);
      if (found?.isDirectory() && name !== 'lost+found') await count(join(folder, name));
    }
  }
  for (const folder of storeFolders) await count(join(repo, folder));
  return [...bytesByInode.values()].reduce((sum, bytes) => sum + bytes, 0);
}

/**
 * Refuses folders with anything but a chain store. An operator may keep files on that disk, such as
 * the snapshot, and old files without a note may be the node's only chain.
 */
export const checkReplaceable = (repo: string): Promise<void> =>
  inEach(repo, allFolders, async (folder, names) => {
    const left = join(folder, aside);
    if (await lstat(left).catch(ifMissing))
      throw new AgentError(
        'conflict',
        `${left} is left from an earlier renewal; move its files up, or delete it`,
      );
    const foreign = names.find((name) => !namesOfLotus.some((pattern) => pattern.test(name)));
    if (foreign === undefined) return;
    throw new AgentError(
      'conflict',
      `a renewal empties ${folder}, but ${foreign} in it is no known file of Lotus; move it out`,
    );
  });

/** Has the next start import the snapshot. */
export const beginReplacing = (repo: string, note: Omit<RenewalNote, 'stage'>): Promise<void> =>
  exclusive(async () => {
    await checkReplaceable(repo);
    await writeNote(repo, { ...note, stage: 'ready' });
  });

type Move = (stage: Stage) => Promise<void>;

/** `work` gets the note, whose stage `enter` changes on disk and in place. */
const withNote = (
  repo: string,
  work: (note: RenewalNote, enter: Move) => Promise<void>,
): Promise<void> =>
  exclusive(async () => {
    const note = readRenewalNote(repo);
    if (note === null) return;
    await work(note, async (stage) => {
      await writeNote(repo, { ...note, stage });
      note.stage = stage;
    });
  });

/** Lotus must not run. */
export const prepareStore = (repo: string): Promise<void> =>
  withNote(repo, async (note, enter) => {
    if (note.stage === 'ready') await enter(note.discardsOld ? 'import' : 'set-aside');
    if (note.stage === 'set-aside') {
      await inEach(repo, [metadataFolder], copyAside);
      await inEach(repo, storeFolders, moveAside);
      await enter('import');
    }
    if (note.stage === 'import') await inEach(repo, storeFolders, remove);
    if (note.stage === 'delete-new') {
      await inEach(repo, allFolders, remove);
      await enter('put-back');
    }
    if (note.stage === 'put-back') {
      await inEach(repo, allFolders, moveBack);
      await removeNote(repo);
    }
  });

/** Lotus opens its API only after the import, so call this once it answers. */
export const noteImported = (repo: string): Promise<void> =>
  withNote(repo, async ({ stage }, enter) => {
    if (stage === 'import') await enter('trial');
  });

export const keepNewStore = (repo: string): Promise<void> =>
  withNote(repo, async (note, enter) => {
    if (note.stage === 'trial') await enter('delete-old');
    if (note.stage !== 'delete-old') return;
    await inEach(repo, allFolders, (folder) => remove(folder, [aside]));
    await removeNote(repo);
  });

/** Takes effect at the next start. Without an old store, an unfinished import stays due. */
export const returnToOldStore = (repo: string): Promise<void> =>
  withNote(repo, async ({ stage, discardsOld }, enter) => {
    if (stage === 'ready' || (stage === 'trial' && discardsOld)) return removeNote(repo);
    if (discardsOld) return;
    if (stage === 'import' || stage === 'trial') return enter('delete-new');
    if (stage !== 'set-aside') return;
    // The copy may be incomplete, and the original is untouched.
    await inEach(repo, [metadataFolder], (folder) => remove(folder, [aside]));
    await enter('put-back');
  });
