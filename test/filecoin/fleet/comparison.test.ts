/** Three real Lotus nodes behind HAProxy. Only the first knows the producer of the chain. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { cutOff, fork, startChain } from '../chain/chain.ts';
import { epochMs } from '../chain/lotus-program.ts';
import { createFleet, managing, withinEpochs } from './fleet.ts';

const master = 'master-1';
const victim = 'worker-2';
const others = [master, 'worker-1'];
const names = [...others, victim];

const fleet = await createFleet(names, (chain, name) =>
  managing(name === master ? chain.following : chain.alone),
);
let balancer: Awaited<ReturnType<typeof fleet.balance>>;

const height = async (): Promise<number> => (await fleet.chain.rpc('ChainHead')).Height;
const pids = () => Promise.all(names.map(async (name) => (await fleet.lotusOf(name)).pid));

async function expectEverywhere(incident: string, epochs = 15): Promise<void> {
  const begunMs = performance.now();
  await expect.poll(fleet.incidents, withinEpochs(epochs)).toEqual(names.map(() => [incident]));
  console.log(`${incident}: after ${((performance.now() - begunMs) / epochMs).toFixed(1)} epochs`);
}

async function expectVictimOut(code: string, epochs?: number): Promise<void> {
  await expectEverywhere(`${code} ${victim}`, epochs);
  await expect.poll(balancer.answerers, withinEpochs(2)).toEqual(others);
}

beforeAll(async () => {
  fleet.startAll();
  await fleet.allIsWell();
  balancer = await fleet.balance();
});
beforeEach(async () => {
  await fleet.allIsWell();
  await expect.poll(balancer.answerers, withinEpochs(3)).toEqual(names);
});
afterAll(fleet.stop);

test('status, the table of daemons and the metrics show every height', async () => {
  const status = await fleet.cli(master, 'status');
  const table = await fleet.cli(master, 'daemon', 'ls', '--all');
  const metrics = await (await fetch(`${fleet.node(master).url}/metrics`)).text();
  const real = await height();
  for (const name of names)
    for (const [text, pattern] of [
      [status.stdout, `${name}: synced, testchain, height (\\d+)`],
      [table.stdout, `${name} .* height (\\d+)`],
      [metrics, `member_lotus_height\\{.*"${name}".*\\} (\\d+)`],
    ] as const)
      expect(real - Number(new RegExp(pattern).exec(text)?.[1]), text).toBeLessThan(7);
});

test('a node that is cut off is named, and restarted once when dialling does not help', async () => {
  const before = await pids();
  const mend = await cutOff(fleet.rpcOf(victim));
  await expectVictimOut('lotus-stuck');
  expect(await pids()).toEqual(before);
  const isRestarted = async (): Promise<boolean> => {
    const { state, pid } = await fleet.lotusOf(victim);
    return state === 'running' && !before.includes(pid);
  };
  await expect.poll(isRestarted, withinEpochs(25)).toBe(true);
  await expectVictimOut('lotus-stuck');
  await mend();
});

test('a frozen node is named', async () => {
  const pid = (await fleet.lotusOf(victim)).pid ?? Number.NaN;
  process.kill(pid, 'SIGSTOP');
  onTestFinished(() => void process.kill(pid, 'SIGCONT'));
  await expectVictimOut('lotus-silent');
});

test('a node on a fork is named, although its head is fresh', async () => {
  onTestFinished(await fork(fleet.rpcOf(victim)));
  await expectVictimOut('lotus-forked');
  expect((await fleet.lotusOf(victim)).finding?.facts.sync_status).toBe('synced');
});

test('a fork does not win when the other nodes stop', async () => {
  onTestFinished(await fork(fleet.rpcOf(victim)));
  await expectVictimOut('lotus-forked');
  for (const name of others) await fleet.act(name, 'POST', 'lotus/stop');
  await expect.poll(height, withinEpochs(15)).toBeGreaterThan((await height()) + 8);
  expect(await balancer.answerers()).toEqual([expect.stringContaining('503')]);
  for (const name of others) await fleet.act(name, 'POST', 'lotus/start');
  await expect.poll(balancer.answerers, withinEpochs(15)).toEqual(others);
});

test('a halt is one incident, and restarts nothing', async () => {
  const before = { pids: await pids(), term: (await fleet.pageOf(master))?.election.term };
  await fleet.chain.halt();
  onTestFinished(fleet.chain.resume);
  await expectEverywhere(`lotus-halted ${names}`);
  const lag = async () => (await fleet.lotusOf(victim)).finding?.facts.epochs_behind;
  await expect.poll(lag, withinEpochs(40)).toBeGreaterThan(35);
  await expectEverywhere(`lotus-halted ${names}`, 1);
  expect({ pids: await pids(), term: (await fleet.pageOf(master))?.election.term }).toEqual(before);
  expect(await balancer.answerers()).toEqual([expect.stringContaining('503')]);
});

test('nodes that have only each other left find the network again', async () => {
  const mend = await cutOff(fleet.chain.rpc);
  await expectEverywhere(`lotus-halted ${names}`);
  await mend();
  await fleet.allIsWell();
});

test('200 healthy epochs raise no incident', { timeout: 250 * epochMs }, async () => {
  const before = await pids();
  for (const end = (await height()) + 200; (await height()) < end; await sleep(1000))
    expect(await fleet.incidents()).toEqual([[], [], []]);
  expect(await pids()).toEqual(before);
});

test('a node on another network is named, although it is synced there', async () => {
  const other = await startChain(join(fleet.dir, 'other'), 'otherchain');
  onTestFinished(other.stop);
  const { ports } = await fleet.lotusOf(victim);
  await fleet.signal(victim, 'SIGTERM');
  const config = managing(other.following, { ports, folder: join(fleet.dir, 'other/node') });
  writeFileSync(join(fleet.dir, `${victim}.yaml`), JSON.stringify(config));
  fleet.start(victim);
  const sync = async () => (await fleet.lotusOf(victim)).finding?.facts.sync_status;
  await expect.poll(sync, withinEpochs(20)).toBe('synced');
  await expectVictimOut('lotus-other-network');
});
