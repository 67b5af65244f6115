/** What a cluster daemon was started with, as the next agent finds it. */
import { mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { createLaunchNotes } from '#fleet/federation/federation.ts';

const type = 'ipfs_cluster_service';
const note = { trusted: 'a b', addresses: '/ip4/10.0.0.1/tcp/9096/p2p/a' };
let dataFolder: string;
beforeEach(() => {
  dataFolder = mkdtempSync(join(tmpdir(), 'bellwether-notes-'));
});
afterEach(() => rmSync(dataFolder, { recursive: true, force: true }));

test('a note is replaced as a whole, never written over', async () => {
  const notes = createLaunchNotes(dataFolder);
  expect(notes.read(type)).toBeNull();
  await notes.write(type, note);
  const folder = join(dataFolder, 'daemons', type);
  const file = join(folder, 'federation.json');
  const before = statSync(file).ino;
  await notes.write(type, { ...note, trusted: 'a b c' });
  expect(notes.read(type)).toEqual({ ...note, trusted: 'a b c' });
  expect(statSync(file).ino).not.toBe(before);
  expect(readdirSync(folder)).toEqual(['federation.json']);
});

test('a torn note of an older release counts as outdated, and causes no error', async () => {
  const notes = createLaunchNotes(dataFolder);
  await notes.write(type, note);
  writeFileSync(join(dataFolder, 'daemons', type, 'federation.json'), '{"trusted":"a b","addr');
  expect(notes.read(type)).toEqual({ trusted: '', addresses: '' });
});
