/** kubo's way to cut files under each profile, and the very large files that the tests compare. */
import { closeSync, openSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { fileShapes, type ProfileName } from '#content/ipld/import-profile.ts';
import { marks } from '../unit/content/ipld/large-files.ts';
import { ipfsIn } from './foreign-daemons.ts';

const kuboOptions: Readonly<Record<ProfileName, { profile: string; flags: string[] }>> = {
  'unixfs-v1-2025': { profile: 'unixfs-v1-2025', flags: [] },
  'unixfs-v0-2015': { profile: 'unixfs-v0-2015', flags: [] },
  'kubo-cidv1': { profile: 'unixfs-v0-2015', flags: ['--cid-version=1', '--raw-leaves'] },
  'kubo-raw-leaves': { profile: 'unixfs-v0-2015', flags: ['--raw-leaves'] },
};

/** Makes a repo in `dir`. Returns what gives kubo's CID of a file or folder, without storing it. */
export async function createHasher(
  dir: string,
  profile: ProfileName,
): Promise<(path: string) => Promise<string>> {
  const repo = join(dir, `hasher-${profile}`);
  const { profile: own, flags } = kuboOptions[profile];
  await ipfsIn(repo, 'init', '--empty-repo', '--profile', `test,${own}`);
  return (path) => ipfsIn(repo, 'add', '--offline', '--only-hash', '-Qr', ...flags, path);
}

/** The file that `storeLargeFile` stands for. It takes no room. */
export function writeSparse(path: string, size: number): void {
  const file = openSync(path, 'w');
  writeSync(file, marks.first, 0);
  writeSync(file, marks.last, size - marks.last.length);
  closeSync(file);
}

/**
 * The sizes at which a level of the tree is full, or a size needs another bit. In kubo's profiles
 * the last is a file whose last subtree has 2^31 bytes.
 */
export function largeSizesOf(profile: ProfileName): number[] {
  const { leafBytes, linksMax } = fileShapes[profile];
  const oneLevel = leafBytes * linksMax;
  const twoLevels = oneLevel * linksMax;
  const deep = twoLevels < 2 ** 33 ? [twoLevels, twoLevels + 1, twoLevels + 2 ** 31] : [];
  return [oneLevel, oneLevel + 1, 2 ** 31 - 1, 2 ** 31, 2 ** 32 - 1, 2 ** 32, 2 ** 33, ...deep];
}

/** kubo's CIDs of those files, as lines of `SIZE CID`. `encoder.long.test.ts` checks them. */
export const recordedCidsOf = (profile: ProfileName): string =>
  join(import.meta.dirname, `../fixtures/kubo-cids/${profile}.txt`);
