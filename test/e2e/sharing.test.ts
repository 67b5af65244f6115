/** Adds that share log entries, and versions that share blocks, judged by the stores of real agents. */
import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CID } from 'multiformats/cid';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import { rawBlock } from '../unit/content/dag-blocks.ts';
import { createBursts, startBurst } from './bursts.ts';
import { type Cluster, createCluster } from './cluster.ts';
import { jsonOf, runCommand } from './command.ts';
import { blocksOf, storedBlocks } from './stored-blocks.ts';

const names = ['master-1', 'master-2', 'worker-1'];
const deadline = { timeout: 60_000, interval: 100 };
let cluster: Cluster;

beforeAll(async () => {
  cluster = await createCluster({ names, logLevel: 'info' });
  cluster.startAll();
  await cluster.leads('master-1');
  await cluster.voters(3);
});
afterAll(() => cluster.stop());

const storeOf = (name: string) => storedBlocks(cluster.node(name).data);
const holdersOf = (cid: string) => names.filter((name) => blocksOf(cid, [storeOf(name)]) !== null);
const run = (...words: string[]) =>
  runCommand(cluster.program, [...words, '--json', '--data', cluster.node('master-1').data]);

test('versions keep the blocks that they share, through damage and the release of an old one', async () => {
  const folder = join(cluster.dir, 'site');
  const shared = rawBlock(randomBytes(20_000));
  mkdirSync(join(folder, 'same'), { recursive: true });
  writeFileSync(join(folder, 'same/file'), shared.bytes);
  const own = [0, 1, 2].map(() => rawBlock(randomBytes(20_000)));
  const versions: string[] = [];
  for (const { bytes } of own) {
    writeFileSync(join(folder, 'changed'), bytes);
    const words = ['sync', folder, 'site', '--keep', '2', '--min', '3', '--no-index', '--wait'];
    versions.push(jsonOf<{ cid: string }>(await run(...words)).cid);
  }
  const [, ...kept] = versions;
  async function holdersOfFirstFile(): Promise<string[]> {
    await run('gc');
    return names.filter((name) => storeOf(name).has(present(own[0], 'a file').cid));
  }
  await expect.poll(holdersOfFirstFile, { ...deadline, interval: 1000 }).toEqual([]);
  expect(kept.map(holdersOf)).toEqual([names, names]);

  storeOf('worker-1').overwrite(shared.cid, 'rot');
  await run('pin', 'verify', '@site');
  await expect.poll(() => kept.map(holdersOf), deadline).toEqual([names, names]);
});

test('a kill of the leader in a burst loses no acknowledged add, and a repeat gets its first answer', async () => {
  const bursts = createBursts(cluster);
  const burst = startBurst(bursts, ['master-1', 'worker-1']);
  await expect.poll(bursts.sharesEntries, deadline).toBe(true);
  await cluster.signal('master-1', 'SIGKILL');
  const before = bursts.acknowledged.length;
  await expect.poll(() => bursts.acknowledged.length, deadline).toBeGreaterThan(before + 200);
  await burst.stop();
  const stores = names.map(storeOf);
  const copiesOf = (cid: string) => stores.filter((store) => store.has(CID.parse(cid))).length;
  expect(bursts.acknowledged.filter(({ cid }) => copiesOf(cid) === 0)).toEqual([]);

  cluster.start('master-1');
  await cluster.leader();
  const short = () => bursts.acknowledged.filter(({ cid }) => copiesOf(cid) < 2).length;
  await expect.poll(short, { ...deadline, interval: 1000 }).toBe(0);
  const repeats = bursts.acknowledged.slice(before - 20, before + 20);
  const answers = await Promise.all(repeats.map((add) => bursts.send('master-2', add)));
  expect(answers).toEqual(repeats.map(({ cid, index }) => ({ cid, index })));
});
