/** Three real Lotus nodes behind HAProxy. Only the first knows the producer of the chain. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { cutOff, fork, forkTogether, startChain } from '../chain/chain.ts';
import { worker } from '../chain/genesis.ts';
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

const readiness = (name: string): Promise<number | null> =>
  fetch(`${fleet.node(name).url}/readyz/lotus`).then(
    ({ status }) => status,
    () => null,
  );

/** Restarts a member's agent and its Lotus with another configuration. */
async function reconfigure(name: string, settings: object, more: object = {}): Promise<void> {
  const { ports } = await fleet.lotusOf(name);
  await fleet.signal(name, 'SIGTERM');
  const config = managing(settings, { ports, ...more });
  writeFileSync(join(fleet.dir, `${name}.yaml`), JSON.stringify(config));
  fleet.start(name);
}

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
  onTestFinished(await fork(fleet.rpcOf(victim), fleet.chain.rpc));
  await expectVictimOut('lotus-forked');
  expect((await fleet.lotusOf(victim)).finding?.facts.sync_status).toBe('synced');
});

test('a node on a fork never serves while its agent restarts', async () => {
  onTestFinished(await fork(fleet.rpcOf(victim), fleet.chain.rpc));
  await expectVictimOut('lotus-forked');
  await fleet.signal(victim, 'SIGKILL');
  fleet.start(victim);
  const statuses = new Set<number | null>();
  async function problems(): Promise<string[] | undefined> {
    statuses.add(await readiness(victim));
    return (await fleet.view(victim, 'lotus'))?.finding?.problems.map(({ code }) => code);
  }
  await expect.poll(problems, { ...withinEpochs(15), interval: 20 }).toContain('chain-forked');
  expect(statuses).not.toContain(200);
});

test('two nodes on a fork of their own do not outvote the one that follows the network', async () => {
  const rest = [fleet.chain.rpc, fleet.rpcOf(master)] as const;
  onTestFinished(await forkTogether([fleet.rpcOf(victim), fleet.rpcOf('worker-1')], rest));
  const statuses = new Set<number | null>();
  const texts = new Set<string>();
  const watching =
    <T>(look: () => Promise<T>) =>
    async (): Promise<T> => {
      statuses.add(await readiness(master));
      for (const page of await Promise.all(names.map(fleet.pageOf)))
        for (const { text } of page?.incidents ?? []) texts.add(text);
      return look();
    };
  const disputed = names.map(() => [`lotus-disputed ${names}`]);
  await expect.poll(watching(fleet.incidents), withinEpochs(25)).toEqual(disputed);
  await expect.poll(watching(height), withinEpochs(15)).toBeGreaterThan((await height()) + 8);
  expect(await fleet.incidents()).toEqual(disputed);
  expect([...statuses]).toEqual([200]);
  expect([...texts].join()).toMatch(/master-1 \(testchain, height \d+, 1 outside peer\)/);
  expect([...texts].join()).not.toMatch(/renew|is on a fork/);
});

test('the nodes that lack an upgrade are named, and a late snapshot is not imported', async () => {
  const snapshot = join(fleet.dir, 'absent.car');
  const epoch = (await height()) + (5.5 * 3_600_000) / epochMs;
  await reconfigure(victim, { ...fleet.chain.alone, LOTUS_XX_HEIGHT: epoch }, { snapshot });
  const warnings = names.map(() => others.map((name) => `lotus-upgrade ${name}`));
  const sorted = async () => (await fleet.incidents()).map((some) => some?.toSorted());
  await expect.poll(sorted, withinEpochs(25)).toEqual(warnings);
  const { stdout } = await fleet.cli(master, 'status');
  expect(stdout.replace(/\s+/g, ' ')).toContain(`epoch ${epoch}, which is due in 5 h`);
  await reconfigure(victim, fleet.chain.alone);
  await fleet.allIsWell();
});

test('status shows a wallet and its message behind a nonce gap, and doctor the program', async () => {
  const rpc = fleet.rpcOf(master);
  const From = await rpc('WalletNew', 'secp256k1');
  const gift = { From: worker, To: From, Value: `${25n * 10n ** 17n}` };
  await fleet.chain.rpc('MpoolPushMessage', gift, null);
  const status = async () => (await fleet.cli(master, 'daemon', 'status', 'lotus')).stdout;
  await expect.poll(status, withinEpochs(15)).toContain(`${From}: 2.5 FIL (default)`);
  const gas = { GasLimit: 10_000_000, GasFeeCap: '1000000000', GasPremium: '200000' };
  async function send(Nonce: number): Promise<void> {
    const message = { From, To: worker, Value: '1', Nonce, ...gas };
    await rpc('MpoolPush', await rpc('WalletSignMessage', From, message));
  }
  // The message pool learns of a new account an epoch after its balance shows.
  await vi.waitFor(() => send(1), withinEpochs(5));
  await expect.poll(status, withinEpochs(10)).toMatch(/missing\s+nonce\s+0/);
  await expectEverywhere(`daemon-problem-lasts ${master}`);
  expect(await readiness(master)).toBe(200);
  await send(0);
  await fleet.allIsWell();
  expect((await fleet.cli(master, 'doctor')).stdout).toMatch(/ok +program lotus/);
});

test('a fork does not win when the other nodes stop', async () => {
  onTestFinished(await fork(fleet.rpcOf(victim), fleet.chain.rpc));
  await expectVictimOut('lotus-forked');
  for (const name of others) await fleet.act(name, 'POST', 'lotus/stop');
  await expect.poll(height, withinEpochs(15)).toBeGreaterThan((await height()) + 8);
  expect(await balancer.answerers()).toEqual([expect.stringContaining('503')]);
  for (const name of others) await fleet.act(name, 'POST', 'lotus/start');
  await expect.poll(balancer.answerers, withinEpochs(15)).toEqual(others);
});

test('the last synced node is neither safe to stop, nor restarted in a round', async () => {
  const { pid } = await fleet.lotusOf(master);
  for (const name of ['worker-1', victim]) {
    await fleet.act(name, 'POST', 'lotus/stop');
    onTestFinished(async () => void (await fleet.act(name, 'POST', 'lotus/start')));
  }
  const answerTo = async (...words: string[]) => (await fleet.cli(master, ...words)).all;
  await expect.poll(() => answerTo('what-if', master), withinEpochs(8)).toMatch(/lost +Lotus/);
  expect(await answerTo('safe-to-stop')).toContain('last synced Lotus');
  const round = await answerTo('daemon', 'restart', 'lotus', '--all', '--timeout', '2s');
  expect(round).toContain('last synced Lotus');
  expect((await fleet.lotusOf(master)).pid).toBe(pid);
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
  await reconfigure(victim, other.following, { folder: join(fleet.dir, 'other/node') });
  const sync = async () => (await fleet.lotusOf(victim)).finding?.facts.sync_status;
  await expect.poll(sync, withinEpochs(20)).toBe('synced');
  await expectVictimOut('lotus-other-network');
});
