import { randomBytes } from 'node:crypto';
import { existsSync, globSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { zstdCompressSync } from 'node:zlib';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { serve } from '../../http-server.ts';
import { startArchive } from '../../unit/fleet/filecoin/archive.ts';
import { cutOff, exportSnapshot, fork, startChain } from '../chain/chain.ts';
import { worker } from '../chain/genesis.ts';
import { epochMs } from '../chain/lotus-program.ts';
import { createFleet, managing, withinEpochs } from './fleet.ts';

const master = 'master-1';
const target = 'worker-2';
const names = [master, 'worker-1', target];
const fleet = await createFleet(names, (chain) => ({
  ...managing(chain.following),
  content: { sendBytesPerSecond: 80_000 },
}));
const wallets = new Map<string, string>();
let secrets: unknown;

const renew = (...more: string[]) => fleet.cli(master, 'daemon', 'renew', 'lotus', ...more);
const renewTarget = (...more: string[]) => renew('--node', target, '--yes', ...more);
const renewalOf = async () => (await fleet.lotusOf(target)).renewal;

/** Returns a function that tells whether the node still has this store. */
function mark(name: string): () => 'old' | 'new' {
  const path = join(fleet.repoOf(name), 'datastore/chain/LOG.mark');
  writeFileSync(path, '');
  return () => (existsSync(path) ? 'old' : 'new');
}

const secretsNow = (): unknown =>
  names
    .flatMap((name) => globSync(join(fleet.repoOf(name), '{keystore/*,token,config.toml}')))
    .sort()
    .map((path) => [path, statSync(path).ino, readFileSync(path, 'hex')]);

async function expectSettled(): Promise<void> {
  await expect.poll(fleet.leftovers, withinEpochs(45)).toEqual([]);
  await fleet.allIsWell();
  expect(secretsNow()).toEqual(secrets);
  for (const [name, wallet] of wallets)
    expect(await fleet.rpcOf(name)('WalletBalance', wallet)).toBe(`${10n ** 18n}`);
}

async function snapshotOf(repo: string): Promise<Buffer> {
  await exportSnapshot(repo, join(fleet.dir, 'export.car'));
  return readFileSync(join(fleet.dir, 'export.car'));
}

beforeAll(async () => {
  fleet.startAll();
  await fleet.allIsWell();
  // With these, a snapshot takes six seconds under the send limit.
  for (let count = 0; count < 10; count++) {
    const Params = randomBytes(50_000).toString('base64');
    await fleet.chain.rpc(
      'MpoolPushMessage',
      { From: worker, To: worker, Value: '0', Params },
      null,
    );
  }
  for (const name of names) {
    const To = await fleet.rpcOf(name)('WalletNew', 'secp256k1');
    wallets.set(name, To);
    await fleet.chain.rpc('MpoolPushMessage', { From: worker, To, Value: `${10n ** 18n}` }, null);
  }
  const balance = () => fleet.rpcOf(target)('WalletBalance', wallets.get(target));
  await vi.waitUntil(async () => (await balance()) !== '0', withinEpochs(10));
  secrets = secretsNow();
});
beforeEach(expectSettled);
afterAll(fleet.stop);

test('--all renews every node under steady calls, and each call gets a fresh head', async () => {
  const stores = names.map(mark);
  const balancer = await fleet.balance();
  await expect.poll(balancer.answerers, withinEpochs(3)).toEqual(names);
  const round = renew('--all', '--yes', '--json');
  do {
    const { Blocks } = await balancer.rpc('ChainHead');
    expect(Date.now() - Blocks[0].Timestamp * 1000).toBeLessThan(7 * epochMs);
    expect(await fleet.incidents()).toEqual([[], [], []]);
  } while (!(await Promise.race([round, sleep(200)])));
  const { stdout, all, exitCode } = await round;
  expect(exitCode, all).toBe(0);
  expect(JSON.parse(stdout).renewed.sort()).toEqual(names);
  for (const store of stores) expect(store()).toBe('new');
  expect(names.filter((name) => fleet.outputOf(name).includes('export started'))).toHaveLength(1);
  await expectSettled();
});

test('a snapshot that is cut short, damaged or foreign leaves the old process running', async () => {
  const other = await startChain(join(fleet.dir, 'other'), 'otherchain');
  const foreign = await snapshotOf(other.repo).finally(other.stop);
  const whole = await snapshotOf(fleet.chain.repo);
  const { pid } = await fleet.lotusOf(target);
  for (const [bytes, cause] of [
    [whole.subarray(0, whole.length / 2), 'cut short'],
    [whole.with(-1, (whole.at(-1) ?? 0) ^ 1), 'damaged'],
    [foreign, 'another network'],
  ] as const) {
    writeFileSync(join(fleet.dir, 'bad.car'), bytes);
    const result = await renewTarget('--from', join(fleet.dir, 'bad.car'), '--discard-old');
    expect(result).toMatchObject({ exitCode: 1, stderr: expect.stringContaining(cause) });
  }
  expect(await fleet.lotusOf(target)).toMatchObject({ pid, state: 'running' });
});

test('a snapshot that changes on the server, or is of a fork, leaves the old process', async () => {
  const mend = await fork(fleet.rpcOf('worker-1'), fleet.chain.rpc);
  // Mining has put the miner's key into that keystore.
  secrets = secretsNow();
  const heightOf = async () => (await fleet.rpcOf('worker-1')('ChainHead')).Height;
  const forkedAt = await heightOf();
  await expect.poll(heightOf, withinEpochs(10)).toBeGreaterThan(forkedAt + 1);
  const forked = await snapshotOf(fleet.repoOf('worker-1')).finally(mend);
  const archive = await startArchive({ head: await snapshotOf(fleet.chain.repo) });
  onTestFinished(archive.close);
  const { pid } = await fleet.lotusOf(target);

  archive.stallsAt = 1000;
  const changing = renewTarget('--from', archive.url);
  await expect.poll(renewalOf, withinEpochs(10)).toMatchObject({ bytes: 1000 });
  archive.publish({ head: forked });
  archive.goOn();
  expect(await changing).toMatchObject({ exitCode: 1, stderr: expect.stringContaining('changed') });
  const { exitCode, stderr } = await renewTarget('--from', archive.url);
  expect([exitCode, stderr]).toEqual([1, expect.stringMatching(/another\s+branch/)]);
  expect(await fleet.lotusOf(target)).toMatchObject({ pid, state: 'running' });
  rmSync(join(fleet.repoOf(target), 'bellwether-snapshot'));
});

test('it takes a compressed snapshot from a URL, and shows no secret of that URL', async () => {
  const store = mark(target);
  const bytes = zstdCompressSync(await snapshotOf(fleet.chain.repo));
  const server = await serve((_, response) => response.end(bytes));
  onTestFinished(server.close);
  const { all, exitCode } = await renewTarget('--from', `${server.url}/latest?key=secret`);
  expect(exitCode, all).toBe(0);
  expect(all).not.toContain('secret');
  expect(store()).toBe('new');
});

test('a new store that does not sync gives way to the old one', async () => {
  const store = mark(target);
  const mend = await cutOff(fleet.rpcOf(target));
  const { stderr, exitCode } = await renewTarget();
  await mend();
  expect(stderr).toMatch(/did not sync[\s\S]*runs on its old chain store/);
  expect(exitCode).toBe(1);
  expect(store()).toBe('old');
  await expectSettled();
});

const stageOf = (): string | undefined =>
  globSync(join(fleet.repoOf(target), 'bellwether-renewal.json')).map(
    (path) => JSON.parse(readFileSync(path, 'utf8')).stage,
  )[0];

// A moment is a step that the agent shows, or a stage in its note.
test.for([
  { killed: 'agent', moment: 'fetching', ends: /old/ },
  { killed: 'agent', moment: 'verifying', ends: /new/ },
  { killed: 'agent', moment: 'importing', ends: /new/ },
  { killed: 'agent', moment: 'ready', ends: /new/ },
  { killed: 'agent', moment: 'import', ends: /new/ },
  { killed: 'machine', moment: 'import', ends: /new/ },
  { killed: 'machine', moment: 'trial', ends: /new/ },
  { killed: 'donor', moment: 'fetching', ends: /old/ },
  { killed: 'donor', moment: 'verifying', ends: /new/ },
  { killed: 'donor', moment: 'import', ends: /new/ },
  { killed: 'donor', moment: 'trial', ends: /new/ },
])('with the $killed killed at $moment, it ends on a whole chain', async (one) => {
  const store = mark(target);
  await fleet.act(target, 'POST', 'lotus/renew', { confirm: true });
  const isReached = async (): Promise<boolean> => {
    if (one.moment === 'ready') return stageOf() !== undefined;
    const { renewal, pid } = await fleet.lotusOf(target);
    if (one.moment === 'fetching') return Boolean(renewal?.bytes);
    return [renewal?.step, stageOf()].includes(one.moment) && pid !== null;
  };
  await expect.poll(isReached, { ...withinEpochs(30), interval: 20 }).toBe(true);
  const name = one.killed === 'donor' ? ((await renewalOf())?.source ?? '') : target;
  const { pid } = await fleet.lotusOf(name);
  await fleet.signal(name, 'SIGKILL');
  if (one.killed !== 'agent') process.kill(pid ?? Number.NaN, 'SIGKILL');
  fleet.start(name);
  await fleet.leader();
  const step = one.ends.test('new') ? 'done' : 'failed';
  await expect.poll(renewalOf, withinEpochs(45)).toMatchObject({ step });
  await expectSettled();
  expect(store()).toMatch(one.ends);
});
