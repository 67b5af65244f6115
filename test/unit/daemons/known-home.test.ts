/** A daemon does not start in a folder that has lost what it last ran on. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { checkHome, rememberHome } from '#daemons/known-home.ts';

let runFolder: string;
beforeEach(() => {
  runFolder = mkdtempSync(join(tmpdir(), 'bellwether-home-'));
});
afterEach(() => rmSync(runFolder, { recursive: true }));

const kuboWith = (identity: string | null, folder = '/mnt/ipfs') => ({
  adapter: { identityIn: () => identity },
  options: { folder },
  runFolder,
});

test('a repository that is gone or replaced is refused, until the record is deleted', async () => {
  checkHome(kuboWith(null));
  await rememberHome(kuboWith('first'));
  checkHome(kuboWith('first'));
  expect(() => checkHome(kuboWith(null))).toThrow(
    `its repository is gone from /mnt/ipfs. Mount its disk. To go on without it, delete ${runFolder}/known-home`,
  );
  expect(() => checkHome(kuboWith('second'))).toThrow('holds peer second instead of first');
  rmSync(join(runFolder, 'known-home'));
  checkHome(kuboWith(null));
});

test('another configured folder may be new', async () => {
  await rememberHome(kuboWith('first'));
  expect(() => checkHome(kuboWith(null, '/mnt/other'))).not.toThrow();
});

test("an operator's folder of any other daemon may not become empty", async () => {
  const folder = join(runFolder, 'lotus');
  const home = { adapter: {}, options: { folder }, runFolder };
  mkdirSync(folder);
  writeFileSync(join(folder, 'token'), '');
  await rememberHome(home);
  checkHome(home);
  rmSync(join(folder, 'token'));
  expect(() => checkHome(home)).toThrow(`its repository is gone from ${folder}.`);
});

test('a folder that was recorded by a relative path is known by its absolute one', () => {
  writeFileSync(join(runFolder, 'known-home'), 'first\nrepo\n');
  expect(() => checkHome(kuboWith(null, resolve('repo')))).toThrow('its repository is gone');
});
