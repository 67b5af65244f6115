/** A target that has snapshots of a history which its cluster has not continued. */
import { globSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { type Fake, fakeCluster, textsOf } from './fake-cluster.ts';

const idOf = async (fake: Fake, how: Parameters<Fake['backUp']>[0] = {}): Promise<string> =>
  (await fake.backUp(how)).manifest.id;

async function abandonedIn(fake: Fake): Promise<string[]> {
  const { snapshots } = await fake.json('backup', 'ls');
  return (snapshots as { id: string; isAbandoned: boolean }[])
    .filter(({ isAbandoned }) => isAbandoned)
    .map(({ id }) => id);
}

function remove(fake: Fake, pattern: string): void {
  const files = globSync(join(fake.folder, 'g*/snapshots', pattern));
  expect(files).not.toEqual([]);
  for (const file of files) rmSync(file);
}

/** Only a snapshot of epoch 2 has the name `stale`, and the cluster is back in epoch 1. */
async function afterForcedEpoch() {
  const fake = await fakeCluster();
  fake.line.epochNumber = 2;
  await fake.setName('stale', { x: fake.file(1) });
  const stale = await idOf(fake);
  await fake.setName('stale', null);
  fake.line.epochNumber = 1;
  return { fake, stale };
}

test('a mark holds without new blocks or manifests, and when the log has passed it', async () => {
  const { fake, stale } = await afterForcedEpoch();
  expect((await fake.backUp()).abandoned).toEqual([stale]);
  remove(fake, '*.json.age');
  expect((await fake.restore()).roots).toEqual([]);
  fake.line.epochNumber = 3;
  expect((await fake.backUp()).abandoned).toEqual([]);
  expect(await abandonedIn(fake)).toEqual([stale]);
});

test.each([false, true])(
  'an unmarked target shows it; new generation: %s',
  async (isNewGeneration) => {
    const { fake, stale } = await afterForcedEpoch();
    const live = fake.leaf(2);
    fake.pin(live);
    await fake.backUp({ isNewGeneration });
    remove(fake, '*.abandoned.age');
    expect(await abandonedIn(fake)).toEqual([stale]);
    expect((await fake.restore()).roots).toEqual(textsOf(live));
    expect((await fake.backUp()).abandoned).toEqual([stale]);
  },
);

test('a rival epoch of the same number is abandoned, although its log is shorter', async () => {
  const { fake, stale } = await afterForcedEpoch();
  Object.assign(fake.line, { epochNumber: 2, epoch: 'f'.repeat(32) });
  expect((await fake.backUp()).abandoned).toEqual([stale]);
  expect((await fake.backUp()).abandoned).toEqual([]);
});

test('a node without a leader abandons nothing', async () => {
  const { fake } = await afterForcedEpoch();
  fake.line.linearizable = false;
  fake.pin(fake.leaf(2));
  await fake.backUp();
  expect(await abandonedIn(fake)).toEqual([]);
});

test('a run does not abandon one that has overtaken it', async () => {
  const fake = await fakeCluster();
  const early = await Array.fromAsync(await fake.source.backupFile());
  const pinned = fake.leaf(1);
  fake.pin(pinned);
  await fake.backUp();
  const files = [ReadableStream.from(early)];
  const backupFile = async () => files.pop() ?? fake.source.backupFile();
  expect((await fake.backUp({ from: { ...fake.source, backupFile } })).abandoned).toEqual([]);
  expect((await fake.restore()).roots).toEqual(textsOf(pinned));
});

test('if only abandoned snapshots are left, none is taken or pruned', async () => {
  const { fake, stale } = await afterForcedEpoch();
  remove(fake, `${await idOf(fake)}.*`);
  const detail = expect.stringContaining(`${stale} is of an abandoned history`);
  const data = join(fake.scratch, 'data');
  expect(await fake.json('restore', '--data', data)).toMatchObject({ exit: 4, detail });
  expect(await fake.json('backup', 'verify')).toMatchObject({ exit: 9, detail });
  expect(await fake.json('backup', 'prune', '--keep-for', '1d')).toMatchObject({ snapshots: 0 });
});

test('an abandoned snapshot expires with the first one after it, and the newest stays', async () => {
  const { fake, stale } = await afterForcedEpoch();
  const prune = (...flags: string[]) => fake.json('backup', 'prune', '--keep-for', '1d', ...flags);
  const first = await idOf(fake);
  await fake.backUp();
  expect(await prune()).toMatchObject({ exit: 0, snapshotIds: [] });
  await fake.backUp();
  expect(await prune()).toMatchObject({ code: 'needs-confirmation' });
  expect(await prune('--yes')).toMatchObject({ snapshotIds: [first, stale], namesLost: ['stale'] });
  expect(globSync(join(fake.folder, `g1/snapshots/${stale}*`))).toEqual([]);
});

test('an abandoned snapshot stays while it is the only whole one', async () => {
  const { fake, stale } = await afterForcedEpoch();
  await fake.setName('live', { x: fake.file(2) });
  await fake.backUp({ only: ['live'], isNewGeneration: true });
  await fake.backUp({ only: ['live'] });
  expect(await fake.json('backup', 'prune', '--keep-for', '1h', '--yes')).toMatchObject({
    generations: [],
    kept: expect.arrayContaining([expect.stringContaining(`${stale} stays`)]),
  });
});
