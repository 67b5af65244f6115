/** A fourth agent receives its share, through a kill of the leader and the target, or a full disk. */

import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { CID } from 'multiformats/cid';
import { test } from 'vitest';
import { loadConfig } from '#cluster/config/config.ts';
import { rememberFlags } from '#cluster/config/remembered-flags.ts';
import { needs } from '../machine.ts';
import { createCluster, getJson, until } from './cluster.ts';
import { runCommand } from './command.ts';
import { burst, post, storeOf } from './many-pins.ts';
import { fill, makeRoom, pathInside } from './small-disk.ts';
import { embeddedBlocks, keyOf } from './stored-blocks.ts';

const names = ['master-1', 'master-2', 'worker-1', 'worker-2'];
const deadlineMs = 240_000;

interface Summary {
  readonly replication: {
    overReplicated: number;
    rebalance?: { state: string; waitsFor: string | null };
  } | null;
}

// The tests mostly wait, so they run side by side.
test.concurrent('a node that joins gets its share, and kills during the moves lose and leave nothing', async ({
  expect,
  onTestFinished,
}) => {
  // At this rate the moves take half a minute. The stores are small, so that these bytes matter.
  const config = {
    replication: { repairBytesPerSecond: 102_400 },
    content: { storeBytesMax: 20e6 },
    index: { enabled: false },
  };
  const cluster = await createCluster({ names, configOf: () => config });
  onTestFinished(() => cluster.stop());
  for (const name of names.slice(0, 3)) cluster.start(name);
  await cluster.voters(3);
  const cids: string[] = [];
  await burst(cluster, 'master-1', 800, cids, 10_000);
  cluster.start('worker-2');
  const summary = async () =>
    (await getJson<Summary>(`${cluster.node('worker-1').url}/status`))?.replication;
  const isMoving = async () => {
    const now = await summary();
    return (now?.rebalance?.state === 'moving' && now.overReplicated > 0) || null;
  };
  await until('moves', isMoving, { deadlineMs, seen: summary });
  const victims = [await cluster.leader(), 'worker-2'];
  await Promise.all(victims.map((name) => cluster.signal(name, 'SIGKILL')));
  for (const name of victims) cluster.start(name);

  const keys = cids.map((cid) => keyOf(CID.parse(cid)));
  function stored() {
    const held = names.map((name) => new Set(storeOf(cluster, name).keys()));
    const copies = keys.map((key) => held.filter((own) => own.has(key)).length);
    expect(Math.min(...copies)).toBeGreaterThanOrEqual(2);
    const isEven = held.every(({ size }) => Math.abs(size / (cids.length / 2) - 1) < 0.1);
    return { mostCopies: Math.max(...copies), isEven };
  }
  const isDone = async () => {
    const { mostCopies, isEven } = stored();
    return (mostCopies === 2 && isEven) || null;
  };
  await until('even stores', isDone, { deadlineMs, seen: summary });
  await expect
    .poll(async () => (await summary())?.rebalance?.state, { timeout: 60_000 })
    .toBe('balanced');
}, 500_000);

test.concurrent('a target whose disk fills during the moves loses nothing', async (context) => {
  const { expect, onTestFinished } = context;
  needs('mounts of its own for a process (unshare --mount)', context);
  const config = { replication: { repairBytesPerSecond: 500_000 }, index: { enabled: false } };
  const cluster = await createCluster({ names, diskMegabytes: 600, configOf: () => config });
  onTestFinished(() => cluster.stop());
  for (const name of names.slice(0, 3)) cluster.start(name);
  await cluster.voters(3);
  const keys: string[] = [];
  while (keys.length < 120) {
    const path = '/v1/content?name=f&min=2&max=2&wait=true';
    const answer = await post(cluster, 'master-1', path, randomBytes(250_000));
    keys.push(keyOf(CID.parse(((await answer.json()) as { cid: string }).cid)));
  }
  cluster.start('worker-2');
  const folderOf = (name: string) =>
    pathInside(cluster.node(name).pid() ?? 0, cluster.node(name).data);
  const summary = async () =>
    (await getJson<Summary>(`${cluster.node('master-1').url}/status`))?.replication;
  /** The copies on each node. Fails if a pin has fewer than two. */
  function counts(): number[] {
    const held = names.map(
      (name) => new Set(embeddedBlocks(join(folderOf(name), 'content')).keys()),
    );
    expect(keys.filter((key) => held.filter((own) => own.has(key)).length < 2)).toEqual([]);
    return held.map((own) => keys.filter((key) => own.has(key)).length);
  }
  const where = (what: string, holds: (now: Summary['replication'] | undefined) => unknown) =>
    until(what, async () => holds(await summary()) || null, { deadlineMs, seen: summary });

  await where('moves', (now) => now?.rebalance?.state === 'moving' && Number(counts()[3]) > 0);
  fill(folderOf('worker-2'), 100_000);
  await where(
    'no moves',
    (now) => counts() && now?.rebalance?.state !== 'moving' && now?.overReplicated === 0,
  );
  makeRoom(folderOf('worker-2'));
  await where('its share', (now) => Number(counts()[3]) >= 54 && now?.overReplicated === 0);
}, 600_000);

test.concurrent('pins whose rule a changed tag breaks are told and listed, and keep their copies', async ({
  expect,
  onTestFinished,
}) => {
  const configOf = (name: string) => (name === 'master-2' ? { tags: { disk: 'ssd' } } : {});
  const cluster = await createCluster({ names: names.slice(0, 3), configOf });
  onTestFinished(() => cluster.stop());
  const worker = { file: null, env: {}, flags: { data: cluster.node('worker-1').data } };
  const tagWorker = (tag: string) => rememberFlags(loadConfig(worker), { tag });
  cluster.startAll();
  await cluster.voters(3);
  await cluster.signal('worker-1', 'SIGTERM');
  tagWorker('disk=ssd');
  cluster.start('worker-1');
  const { url, data } = cluster.node('master-1');
  const cli = async (...words: string[]) =>
    (await runCommand(cluster.program, [...words, '--url', url, '--data', data])).out;
  const patient = { timeout: 60_000, interval: 200 };
  await expect.poll(() => cli('usage'), patient).toMatch(/disk=ssd.*disk=ssd/s);
  const answer = await post(
    cluster,
    'master-1',
    '/v1/content?name=f&on=disk=ssd&wait=true',
    randomBytes(100),
  );
  const { cid, detail } = (await answer.json()) as { cid: string; detail?: string };
  expect(detail).toBeUndefined();
  await cluster.signal('worker-1', 'SIGTERM');
  tagWorker('disk=hdd');
  cluster.start('worker-1');
  await expect.poll(() => cli('status'), patient).toContain('1 pin has a copy outside the rule');
  expect(await cli('pin', 'ls', '--state', 'outside-rule', '--json')).toContain(cid);
  expect(storeOf(cluster, 'worker-1').has(CID.parse(cid))).toBe(true);
});
