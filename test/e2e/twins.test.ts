/**
 * A resting pin and a bucket under constant writes have the same policy, and must fare alike. The
 * stores are the judge. Each test goes on from the one before.
 */
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import { runsWholeTables } from '../tables.ts';
import { master, newcomer, useBucketCluster, workers } from './bucket-cluster.ts';
import { cidOfFile } from './folders.ts';
import { eventually } from './name-cluster.ts';
import { command } from './operator.ts';
import { changeRuleOfBusyBucket } from './rule-change.ts';
import { blocksOf } from './stored-blocks.ts';

/** The only node of the second zone, which therefore holds both twins. */
const remote = 'worker-3';
const local = [master, ...workers].filter((node) => node !== remote);
const buckets = await useBucketCluster((node) => ({ [remote]: 'b', [newcomer]: 'c' })[node] ?? 'a');
const { cluster, ask, s3, must, put, startAll, storeOf, holdersOf, rootOf, keepBusy } = buckets;
const acknowledged: string[] = [];
let resting = '';
let writers: ReturnType<typeof keepBusy>;

const twins = (): string[] => [resting, '@busy'];

beforeEach(async () => {
  if (resting === '') {
    const file = join(cluster.dir, 'resting');
    const bytes = randomBytes(100_000);
    writeFileSync(file, bytes);
    await must(master, 'add', file);
    resting = await cidOfFile(bytes);
    await put('busy', '');
  }
  writers = keepBusy('busy', { clients: 2, pauseMs: 100 });
  await writers.goOn();
});

afterEach(async () => {
  await writers.stop();
  acknowledged.push(...writers.acknowledged);
  expect(writers.failures).toEqual([]);
});

async function allocatedOf(twin: string): Promise<string[]> {
  const { text } = await ask(master, `GET /v1/pins/${twin}`);
  const { allocations, copies } = JSON.parse(text);
  const rows: { peerId: string; node: string }[] = copies;
  return rows.flatMap(({ peerId, node }) => (allocations.includes(peerId) ? node : [])).sort();
}

/** Waits until both twins have such holders, and those have the content. Returns the holders. */
async function settle(what: string, isWanted: (nodes: string[]) => boolean): Promise<string[][]> {
  let holders: string[][] = [];
  await eventually(what, async () => {
    holders = await Promise.all(twins().map(allocatedOf));
    return holders.every(isWanted) ? null : holders;
  });
  const newest = await cidOfFile(Buffer.from(present(writers.acknowledged.at(-1), 'an object')));
  await eventually('the holders have the content', () => {
    const stored = [resting, newest].map(holdersOf);
    const isStored = holders.every((nodes, at) => nodes.every((one) => stored[at]?.includes(one)));
    return isStored ? null : stored;
  });
  return holders;
}

const settleInBothZones = () =>
  settle('both zones have a copy', (nodes) => nodes.length === 3 && nodes.includes(remote));

test('the status, pin verify and what-if find the copies of both', async () => {
  await settleInBothZones();
  const shortOf = async () =>
    JSON.parse((await ask(master, 'GET /status')).text).replication.underReplicated;
  await eventually('the first copies are reported', async () => (await shortOf()) || null);
  for (let look = 0; look < 200; look++) {
    expect(await shortOf()).toBe(0);
    const { json, text } = await ask(remote, `GET /v1/pins/${twins()[look % 2]}`);
    expect(json.verified, text).toBeGreaterThanOrEqual(2);
  }
  for (const twin of twins()) await must(master, 'pin', 'verify', twin);
  const { out } = await command(cluster, master, 'what-if', '--zone', 'a', '--json');
  expect(JSON.parse(out).pinsLost, out).toBe(0);
});

test('a rule that moves a further bucket to the other zone fails no write', async () => {
  await changeRuleOfBusyBucket(buckets, { megabytes: 30 });
});

// In the gate, busy-buckets.test.ts and placement.test.ts lose and remove holders.
if (runsWholeTables) {
  test('a restart moves neither', async () => {
    const before = await settleInBothZones();
    await must(remote, 'safe-to-stop', '--wait', '1m', '--reserve', '2m');
    await cluster.signal(remote, 'SIGTERM');
    await writers.goOn();
    const missed = await cidOfFile(Buffer.from(present(writers.acknowledged.at(-1), 'an object')));
    expect(holdersOf(missed)).toEqual(before[1]?.filter((node) => node !== remote));
    await startAll();
    expect(await settleInBothZones()).toEqual(before);
  });

  test('a lost node is replaced for both, and its zone gets both again', async () => {
    await must(master, 'config', 'set', 'timing.repairGraceMs', '5000');
    await cluster.signal(remote, 'SIGKILL');
    await settle('the node is replaced', (nodes) => `${nodes}` === `${local}`);
    await must(master, 'config', 'unset', 'timing.repairGraceMs');
    await startAll();
    await settleInBothZones();
  });

  test('a new node in a further zone gets both', async () => {
    cluster.start(newcomer);
    const isSpread = (nodes: string[]) => nodes.includes(remote) && nodes.includes(newcomer);
    await settle('each zone has one copy', (nodes) => nodes.length === 3 && isSpread(nodes));
  });

  test('a changed rule moves both', async () => {
    const rule = workers.flatMap((node) => ['--on', node]);
    for (const twin of twins()) await must(master, 'pin', 'add', twin, ...rule);
    await settle('the rule is met', (nodes) => `${nodes}` === `${workers}`);
  });

  test('a holder that leaves takes nothing of either', async () => {
    await must(remote, 'leave', '--drain');
    await writers.goOn();
    await writers.stop();
    const root = await rootOf('busy');
    const paths = [...acknowledged, ...writers.acknowledged];
    for (const node of workers.filter((one) => one !== remote)) {
      expect(holdersOf(resting)).toContain(node);
      const stored = new Set(blocksOf(root, [storeOf(node)])?.map(String));
      for (const path of paths)
        expect(stored.has(await cidOfFile(Buffer.from(path))), path).toBe(true);
    }
    expect((await s3(`GET ${paths[0]}`)).text).toBe(paths[0]);
  });
}
