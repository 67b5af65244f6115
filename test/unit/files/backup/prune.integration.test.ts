/** When `backup prune` deletes, what it keeps, and in which order. */

import { globSync, readdirSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { expect, test, vi } from 'vitest';
import { readHistory } from '#files/backup/history.ts';
import { deleteUnfinished, prune } from '#files/backup/prune.ts';
import { planPrune } from '#files/backup/prune-plan.ts';
import type { Target } from '#files/backup/targets/api.ts';
import { withWorkspace } from '#files/backup/workspace.ts';
import { filesBelow, flipByte } from '../../../e2e/shared/backup-target.ts';
import {
  bytesIn,
  dayMs,
  type Fake,
  fakeCluster,
  onDiskOf,
  packsOf,
  passphrase,
  textsOf,
  treeOf,
} from './fake-cluster.ts';

const pruned = (fake: Fake, ...flags: string[]) => fake.json('backup', 'prune', ...flags);
const stays = (text: string) => ({ generations: [], kept: [expect.stringContaining(text)] });
const refusal = (text: string) => ({ exit: 4, detail: expect.stringContaining(text) });

async function nights(
  fake: Fake,
  count: number,
  how: Parameters<Fake['backUp']>[0] = {},
): Promise<string[]> {
  const ids: string[] = [];
  while (ids.length < count) ids.push((await fake.backUp(how)).manifest.id);
  return ids;
}

/** Resolves with the step that deletes. */
const planned = (fake: Fake, keepForMs: number | null = null) =>
  withWorkspace(null, async (workspace) => {
    const history = await readHistory(await fake.open(), workspace.folder);
    const plan = await planPrune(history, {
      passphrase,
      workspace,
      onProgress: () => undefined,
      keepForMs,
      nowMs: fake.clock.wallMs,
    });
    return () => prune(history.repository, plan);
  });

async function killNewGeneration(fake: Fake): Promise<void> {
  const put: Target['put'] = (path, open) =>
    path.includes('/snapshots/')
      ? Promise.reject(new Error('killed'))
      : fake.target.put(path, open);
  await expect(fake.backUp({ isNewGeneration: true, to: { ...fake.target, put } })).rejects.toThrow(
    'killed',
  );
}

function loseAllButList(fake: Fake, id = ''): void {
  for (const file of globSync(join(fake.folder, `g*/snapshots/${id}.{json,backup,spare}.age`)))
    rmSync(file);
}

test('a single generation is left alone, even if it is unfinished or incomplete', async () => {
  const fake = await fakeCluster();
  const nothing = { exit: 0, generations: [], snapshots: 0, bytes: 0 };
  await killNewGeneration(fake);
  expect(await pruned(fake)).toMatchObject(nothing);
  fake.pin(fake.leaf(1));
  fake.blocks.clear();
  await fake.backUp();
  expect(await pruned(fake)).toMatchObject(nothing);
});

test('without --keep-for no snapshot goes, not even that of an older generation', async () => {
  const fake = await fakeCluster();
  const deleted = fake.leaf(1);
  fake.pin(deleted);
  await fake.backUp();
  fake.unpin(deleted);
  await fake.backUp({ isNewGeneration: true });
  const before = filesBelow(fake.folder);
  expect(await fake.cli('backup', 'prune', '--yes')).toMatchObject({
    code: 0,
    out: expect.stringContaining('--keep-for'),
  });
  expect(filesBelow(fake.folder)).toEqual(before);
});

test('older generations go only when the newest is complete and intact', async () => {
  const fake = await fakeCluster();
  const old = fake.leaf(1);
  const kept = fake.leaf(2);
  fake.pin(old, kept);
  await fake.backUp();
  fake.unpin(old);
  fake.blocks.clear();
  await fake.backUp({ isNewGeneration: true });
  expect(await pruned(fake, '--keep-for', '1h')).toMatchObject(stays('no complete snapshot'));

  fake.leaf(2);
  await fake.backUp();
  flipByte(packsOf(fake, 2)[0] ?? '', 5000);
  expect(await pruned(fake, '--keep-for', '36h')).toMatchObject(stays('is damaged'));

  await fake.backUp();
  const remove = vi.spyOn(fake.target, 'remove');
  expect(await (await planned(fake, 2.5 * dayMs))()).toEqual({ isOnlyHidden: false });
  // An interrupted run must leave no snapshot without its blocks, and no file without its key.
  const kinds = remove.mock.calls.map(([path]) => path.replace(/\/[\w-]+\.(\w+)\.age$/, ' $1'));
  const ofSnapshot = ['list', 'json', 'backup', 'spare', 'pruned'].map(
    (part) => `g1/snapshots ${part}`,
  );
  expect(kinds).toEqual([...ofSnapshot, 'g1/indexes json', 'g1/packs car', 'g1/key.age']);
  expect(readdirSync(fake.folder).sort()).toEqual(['g2', 'key.age']);
  expect((await fake.restore()).roots).toEqual(textsOf(kept));
});

test.each([0, 1, 2, 4])('a prune that is killed after %i deletions is no damage', async (count) => {
  const fake = await fakeCluster();
  fake.pin(fake.leaf(1));
  const [expired] = await nights(fake, 3);
  const deleteFiles = await planned(fake, 1.5 * dayMs);
  const { remove } = fake.target;
  let left = count;
  vi.spyOn(fake.target, 'remove').mockImplementation((path) =>
    left-- > 0 ? remove(path) : Promise.reject(new Error('killed')),
  );
  await expect(deleteFiles()).rejects.toThrow('killed');
  expect(await fake.json('backup', 'verify')).toMatchObject({ exit: 0, problems: [] });
  expect((await fake.json('backup', 'ls')).snapshots).toHaveLength(count === 0 ? 3 : 2);
  expect(await pruned(fake, '--keep-for', '1d')).toMatchObject({ exit: 0 });
  expect(globSync(join(fake.folder, `g1/snapshots/${expired}*`))).toEqual([]);
});

test('a target that is too full for the marks is pruned all the same', async () => {
  const fake = await fakeCluster();
  const [expired] = await nights(fake, 3);
  const deleteFiles = await planned(fake, 1.5 * dayMs);
  vi.spyOn(fake.target, 'put').mockImplementation(onDiskOf(fake, 0).put);
  await deleteFiles();
  expect(globSync(join(fake.folder, `g1/snapshots/${expired}*`))).toEqual([]);
});

test('it shows what would go, asks for a name, and leaves foreign files', async () => {
  const fake = await fakeCluster();
  await fake.setName('gone', { x: fake.file(1) });
  await fake.setName('stays', { x: fake.file(2) });
  const [id] = await nights(fake, 1);
  await fake.setName('gone', null);
  await fake.backUp({ isNewGeneration: true });
  writeFileSync(join(fake.folder, 'g1/packs/holiday.jpg'), '');
  const before = filesBelow(fake.folder);
  expect((await fake.cli('backup', 'prune', '--keep-for', '1h', '--dry-run')).out).toMatch(
    new RegExp(`^to delete: snapshot ${id}.*\nto delete: generation 1.*\n@gone will be .*\nwould`),
  );
  expect(await pruned(fake, '--keep-for', '1h')).toMatchObject(
    refusal('@gone will be in no snapshot'),
  );
  expect(await pruned(fake, '--keep-for', '1d', '--yes')).toMatchObject({ exit: 0, bytes: 0 });
  expect(filesBelow(fake.folder)).toEqual(before);
  expect(await pruned(fake, '--keep-for', '1h', '--yes')).toMatchObject({
    generations: [1],
    namesLost: ['gone'],
  });
  expect(filesBelow(join(fake.folder, 'g1'))).toEqual(['packs/holiday.jpg']);
});

test('--keep-for asks for a new generation only when that frees room, and fits', async () => {
  const fake = await fakeCluster();
  const isDue = async () => (await fake.backUp()).space.isRenewalDue;
  await fake.setName('a', { x: fake.file(1) });
  const ids = await nights(fake, 3);
  expect(await pruned(fake, '--keep-for', '1d')).toMatchObject({ snapshotIds: [ids[0]], kept: [] });
  await fake.setName('a', { x: fake.file(2) });
  expect(await isDue()).toBe(false);
  await pruned(fake, '--keep-for', '1d');
  const { space } = await fake.backUp({ to: onDiskOf(fake, bytesIn(fake.folder) + 30_000) });
  expect(space).toEqual({
    isRenewalDue: false,
    shortage: expect.stringContaining('for a new generation'),
  });
  expect(await isDue()).toBe(true);
  await fake.backUp({ isNewGeneration: true });
  await fake.setName('a', { x: fake.file(3) });
  await fake.backUp();
  expect(await pruned(fake, '--keep-for', '1d')).toMatchObject({ generations: [1] });
  expect(await isDue()).toBe(false);
});

test('a new generation from a node that lags does not replace the newest snapshot', async () => {
  const fake = await fakeCluster();
  // A node lags in a backup only if it reaches no leader.
  fake.line.linearizable = false;
  const behind = await Array.fromAsync(await fake.source.backupFile());
  fake.line.linearizable = true;
  await fake.backUp();
  const lagging = await fake.backUp({
    isNewGeneration: true,
    from: { ...fake.source, backupFile: async () => Readable.from(behind) },
  });
  const snapshotIds = [lagging.manifest.id];
  expect(await pruned(fake, '--keep-for', '1ms')).toMatchObject({ generations: [], snapshotIds });
});

test('a jump of the clock expires nothing', async () => {
  const fake = await fakeCluster();
  await fake.backUp();
  expect((await fake.cli('backup', 'prune', '--keep-for', '30d')).out).not.toContain('jump');
  fake.clock.wallMs += 400 * dayMs;
  await fake.backUp();
  expect((await fake.cli('backup', 'prune', '--keep-for', '30d')).out).toMatch(
    /^the dates .* jump.*\nthere is nothing/,
  );
});

test('the last backup of each name, and its last whole state, outlive their age', async () => {
  const fake = await fakeCluster();
  await fake.setName('a', { x: fake.file(1) });
  await fake.setName('b', { x: fake.file(2) });
  const [needless] = await nights(fake, 2);
  await fake.backUp({ only: ['b'] });
  await fake.setName('a', { x: fake.file(3) });
  await fake.backUp({ only: ['a'] });
  await fake.setName('a', { x: fake.file(4) });
  fake.blocks.delete(fake.file(4));
  await nights(fake, 2, { only: ['a'] });
  const kept = ['lack parts of @a', 'the last of @b', 'no complete snapshot'].map((text) =>
    expect.stringContaining(text),
  );
  expect(await pruned(fake, '--keep-for', '1d')).toMatchObject({ snapshotIds: [needless], kept });
});

test('the last whole state stays even if nothing has found the damage of the later ones', async () => {
  const fake = await fakeCluster();
  await fake.setName('a', { x: fake.file(1) });
  const [whole] = await nights(fake, 1);
  const old = packsOf(fake, 1);
  await fake.setName('a', { x: fake.file(2) });
  await nights(fake, 2);
  for (const pack of packsOf(fake, 1)) if (!old.includes(pack)) flipByte(pack, 300);
  expect(await pruned(fake, '--keep-for', '1d')).toMatchObject({
    snapshotIds: [],
    kept: [expect.stringContaining(`${whole} stays, because the later ones lack parts of @a`)],
  });
});

test('nothing goes while the newest snapshot is damaged, or an unread one may be young', async () => {
  const fake = await fakeCluster();
  const ids = await nights(fake, 3);
  flipByte(join(fake.folder, `g1/snapshots/${ids[2]}.spare.age`), 300);
  expect(await pruned(fake, '--keep-for', '1h')).toMatchObject(
    refusal('newest snapshot is damaged'),
  );
  loseAllButList(fake, ids[2]);
  expect(await pruned(fake, '--keep-for', '1h')).toMatchObject(
    refusal('newest snapshot is damaged'),
  );
  await fake.backUp({ isNewGeneration: true });
  expect(await pruned(fake, '--keep-for', '1h')).toMatchObject({ snapshots: 2, generations: [] });
  expect(await pruned(fake)).toMatchObject({ generations: [] });
  await fake.backUp();
  expect(await pruned(fake, '--keep-for', '1h')).toMatchObject({ generations: [1] });
});

test('a new generation that does not fit is deleted, and the small runs go on', async () => {
  const fake = await fakeCluster();
  fake.pin(treeOf(fake, 0));
  await fake.backUp();
  const to = onDiskOf(fake, bytesIn(fake.folder) + 130_000);
  await expect(fake.backUp({ to, isNewGeneration: true })).rejects.toThrow('go on in generation 1');
  expect(await deleteUnfinished(await fake.open(), 1)).toBe(false);
  expect(readdirSync(fake.folder).sort()).toEqual(['g1', 'key.age']);
  fake.pin(fake.leaf(99));
  expect(await fake.backUp({ to })).toMatchObject({
    generation: 1,
    space: { shortage: expect.stringContaining('for the next runs') },
  });
});

test('an unfinished generation takes no snapshot, and is given up unless it has finished', async () => {
  const fake = await fakeCluster();
  await fake.backUp();
  await killNewGeneration(fake);
  expect(await pruned(fake, '--keep-for', '1d')).toMatchObject({ generations: [] });
  const giveUpSecond = await planned(fake);
  expect((await fake.backUp()).generation).toBe(1);
  await giveUpSecond();
  expect(readdirSync(fake.folder).sort()).toEqual(['g1', 'key.age']);

  await killNewGeneration(fake);
  const tooLate = await planned(fake);
  await fake.backUp({ isNewGeneration: true });
  await expect(tooLate()).rejects.toThrow('another command');
  vi.spyOn(fake.target, 'remove').mockResolvedValue({ isOnlyHidden: true });
  expect(await (await planned(fake, 1))()).toEqual({ isOnlyHidden: true });
});

test('a generation that may be in progress goes only if that is confirmed, or it rests', async () => {
  const fake = await fakeCluster();
  await fake.backUp();
  await killNewGeneration(fake);
  expect(await pruned(fake)).toMatchObject({ detail: expect.stringContaining('still be writing') });
  expect(readdirSync(fake.folder)).toContain('g2');
  expect(await pruned(fake, '--yes')).toMatchObject({ exit: 0, generations: [2] });

  await killNewGeneration(fake);
  const then = new Date(Date.now() - dayMs);
  for (const file of globSync(join(fake.folder, 'g2/**'))) utimesSync(file, then, then);
  expect(await pruned(fake)).toMatchObject({ exit: 0, generations: [2] });
});
