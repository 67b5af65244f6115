/** One whole agent in this process: the facade on a cluster of one, stopped and started again. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFailed, test, vi } from 'vitest';
import { createAgent } from '#agent/agent.ts';
import type { RunningAgent } from '#agent/api.ts';
import { createPrng } from '#base/prng.ts';
import { createSystemClock } from '#base/system/system-clock.ts';
import { loadConfig } from '#cluster/config/config.ts';
import { openDataFolder } from '#cluster/datadir/data-folder.ts';
import { bootstrapMembers } from '#cluster/trust/bootstrap.ts';
import { createManagedDaemon, type ManagedDaemon } from '#daemons/managed-daemon.ts';
import { needs } from '../../machine.ts';

let dir = '';
let agent: RunningAgent | null = null;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'bellwether-agent-'));
});
afterEach(async () => {
  await agent?.stop('test');
  agent = null;
  rmSync(dir, { recursive: true, force: true });
});

async function startOne(): Promise<RunningAgent> {
  const flags = {
    role: 'master',
    nodeId: 'only',
    data: join(dir, 'data'),
    meshHost: '127.0.0.1',
    meshPort: 0,
    logLevel: 'silent',
    startCluster: true,
  };
  const made = createAgent(loadConfig({ file: null, env: {}, flags }));
  agent = made;
  await made.start();
  await vi.waitFor(() => expect(made.leader().acting).toBe(true), { timeout: 60_000 });
  await vi.waitFor(
    () => expect(made.readiness()).toMatchObject({ ready: true, unmet: [], mode: 'normal' }),
    {
      timeout: 60_000,
    },
  );
  return made;
}

const put = (key: string, expectedVersion: number | null) =>
  ({
    type: 'index.put',
    index: 'knowledge_graph',
    key,
    value: { key },
    expectedVersion,
  }) as const;
const plain = { idempotency: null, timeoutMs: 5000 };
const get = (key: string) => ({ index: 'knowledge_graph', key }) as const;

test('writes, reads, status and events of one node; all of it survives a restart', async () => {
  const first = await startOne();
  expect(first.token).toMatch(/^[0-9a-f]{64}$/);
  const result = await first.propose(put('a', 0), plain);
  expect(result).toMatchObject({ ok: true });
  expect(await first.propose(put('a', 0), plain)).toMatchObject({ ok: false, code: 'conflict' });

  const idempotency = { key: 'once', requestHash: 'f'.repeat(64) };
  const once = await first.propose(put('b', null), { idempotency, timeoutMs: 5000 });
  const again = await first.propose(put('b', null), { idempotency, timeoutMs: 5000 });
  expect(again).toMatchObject({ ok: true, version: once.ok ? once.version : null });

  const fresh = await first.query('index.get', get('a'), {
    consistency: 'linearizable',
    timeoutMs: 5000,
  });
  expect(fresh).toMatchObject({ staleMs: 0, value: { key: 'a', value: { key: 'a' } } });
  expect(first.freshness()).toMatchObject({ staleMs: 0 });

  first.setStatusUrl('http://127.0.0.1:1');
  const page = await first.status();
  expect(Object.keys(page).sort()).toEqual(
    [
      'mode',
      'locks',
      'degradedReason',
      'warnings',
      'cluster',
      'node',
      'election',
      'members',
      'trust',
      'departed',
      'counts',
      'log',
      'content',
      'replication',
      'index',
      'federation',
      'indexing',
      'daemons',
      'health',
      'incidents',
      'mcp',
      'paused',
      'publishesContent',
    ].sort(),
  );
  expect(page).toMatchObject({
    node: { name: 'only', role: 'master', canLead: true, cannotLeadReason: null },
    election: { state: 'leader', acting: true, quorum: 1, failureTolerance: 0 },
    members: [{ name: 'only', state: 'alive', statusUrl: 'http://127.0.0.1:1' }],
    counts: { total: 1, byRole: { master: 1, worker: 0, leecher: 0, witness: 0 } },
    health: { score: expect.any(Number), reasons: expect.any(Array) },
    index: { knowledge_graph: 2 },
    paused: null,
  });
  expect(await first.member('only')).toMatchObject({ resources: { load: expect.any(Array) } });
  expect(await first.member('nobody')).toBeNull();
  const nobody = first.operations.switchover({ to: 'nobody', dryRun: false });
  await expect(nobody).rejects.toMatchObject({ code: 'not-found' });
  const { safe, reasons } = await first.operations.safeToStop(null);
  expect([safe, reasons.map(({ code }) => code)]).toEqual([
    false,
    expect.arrayContaining(['quorum', 'no-heir']),
  ]);
  expect(first.events(0, 1000).map((event) => event.type)).toContain('acting-changed');
  expect(await first.metrics()).toMatch(/bellwether_proposals_total \d/);
  expect(await first.metrics()).toMatch(/^bellwether_is_leader 1$/m);
  const before = page.cluster;
  await first.stop('test');
  expect(first.leader().acting).toBe(false);
  await expect(first.propose(put('c', 0), plain)).rejects.toMatchObject({ code: 'unavailable' });

  const second = await startOne();
  expect((await second.status()).cluster).toEqual(before);
  expect(second.token).toBe(first.token);
  const kept = await second.query('index.get', get('b'), { consistency: 'local', timeoutMs: 1000 });
  expect(kept.value).toMatchObject({ version: once.ok ? once.version : null });
  expect(second.events(0, 1000).map((event) => event.type)).toContain('stopping');
});

test('before it has joined, the facade says so instead of waiting', async () => {
  const flags = { role: 'worker', nodeId: 'w', data: join(dir, 'w'), logLevel: 'silent' };
  const made = createAgent(loadConfig({ file: null, env: {}, flags }));
  agent = made;
  expect(made.readiness().ready).toBe(false);
  expect(made.leader()).toMatchObject({ acting: false, leader: null });
  await expect(made.propose(put('a', 0), plain)).rejects.toMatchObject({ code: 'unavailable' });
  await expect(made.start()).rejects.toThrow(/holds no certificate/);
});

/** Of a worker whose one master is away. */
async function lonelyConfig() {
  // Nobody listens there: the discard port of loopback.
  const plans = [
    { name: 'm', role: 'master', data: join(dir, 'm'), mesh: '/ip4/127.0.0.1/tcp/9' },
    { name: 'w', role: 'worker', data: join(dir, 'w'), mesh: '/ip4/127.0.0.1/tcp/0' },
  ] as const;
  await bootstrapMembers(plans, Date.now());
  const flags = { data: join(dir, 'w'), meshHost: '127.0.0.1', meshPort: 0, logLevel: 'silent' };
  return loadConfig({ file: null, env: {}, flags });
}

test('a stop in the middle of joining ends the start and leaves the folder free', async () => {
  const config = await lonelyConfig();
  const made = createAgent(config);
  const start = made.start().catch((error: unknown) => error);
  await made.stop('test');
  expect(await start).toMatchObject({ code: 'stopped' });
  await createAgent(config).stop('test');
});

test('who asks an agent that finds nobody hears whom it tried', async () => {
  const made = createAgent(await lonelyConfig());
  agent = made;
  made.start().catch(() => undefined); // it is stopped before it has joined
  const told = 'the agent has not joined: nobody answers at /ip4/127.0.0.1/tcp/9';
  await vi.waitFor(() => expect(() => made.status()).toThrow(told), { timeout: 60_000 });
});

const configOf = (data: string, peers: readonly string[]) => {
  const flags = { data: join(dir, data), peers, meshHost: '127.0.0.1', meshPort: 0 };
  return loadConfig({ file: null, env: {}, flags: { ...flags, logLevel: 'silent' } });
};

/** A master that runs, and the folder of a leecher; answers where the master listens. */
async function startMaster() {
  const plans = [
    { name: 'm', role: 'master', data: join(dir, 'm'), mesh: '/ip4/127.0.0.1/tcp/9' },
    { name: 'l', role: 'leecher', data: join(dir, 'l'), mesh: '/ip4/127.0.0.1/tcp/9' },
  ] as const;
  await bootstrapMembers(plans, Date.now());
  const master = createAgent(configOf('m', []));
  agent = master;
  await master.start();
  const reached = (await master.member('m')) as { addresses: string[] } | null;
  return { master, addresses: reached?.addresses ?? [] };
}

test('who joined by a token and was killed at once finds the cluster again', async () => {
  const { addresses } = await startMaster();
  const folder = openDataFolder(join(dir, 'l'));
  const node = folder.node();
  if (node?.state !== 'enrolled') throw new Error('it has joined by a token');
  await folder.writeNode({ ...node, peers: addresses });
  folder.release();
  for (const start of ['first', 'second']) {
    const leecher = createAgent(configOf('l', []));
    try {
      await leecher.start();
      const led = () => expect(leecher.leader().leader, `${start} start`).not.toBeNull();
      await vi.waitFor(led, { timeout: 60_000 });
    } finally {
      await leecher.stop('test');
    }
    // Written a second after the node has met others.
    rmSync(join(dir, 'l', 'addresses.json'), { force: true });
  }
});

test('a leecher leaves by itself, though no word of it changes the cluster', async () => {
  const { master, addresses } = await startMaster();
  let left = false;
  const leecher = createAgent(configOf('l', addresses), {
    onLeft: () => {
      left = true;
    },
  });
  try {
    await leecher.start();
    await vi.waitFor(() => expect(leecher.leader().leader).not.toBeNull(), { timeout: 60_000 });
    await leecher.operations.leave({ owner: 'op', force: false });
    expect(left).toBe(true);
    const departed = [{ name: 'l', role: 'leecher', state: 'left', by: 'op' }];
    expect(await master.status()).toMatchObject({ members: [{ name: 'm' }], departed });
  } finally {
    await leecher.stop('test');
  }
});

/** A process that an agent which was killed has left running as its ipfs. */
async function leaveDaemon(data: string): Promise<ManagedDaemon> {
  const policy = {
    coolDownMs: 1000,
    successMs: 1000,
    readyMsMax: 60_000,
    silentMsMax: 60_000,
    backoffMsMin: 100,
    backoffMsMax: 1000,
    failuresMax: 4,
    startsMax: 5,
  };
  const daemon = createManagedDaemon({
    adapter: {
      type: 'ipfs',
      title: 'ipfs',
      binaries: ['sh'],
      needs: [],
      api: 'api',
      checkMsMax: 1000,
      ports: { rpc: 15_001, gateway: 18_080, swarm: 14_001 },
      prepare: async () => ({ args: ['-c', 'while :; do sleep 1; done'], env: {} }),
      shutdown: null,
      matches: () => false,
      classify: () => null,
      sockets: () => [],
      endpoint: () => ({ url: 'http://127.0.0.1:1', authorization: null, tls: null }),
      check: () => Promise.reject(new Error('it answers nothing')),
    },
    policy,
    options: {},
    runFolder: join(data, 'daemons', 'ipfs'),
    checkMs: 60_000,
    clock: createSystemClock(),
    prng: createPrng(1),
    missing: () => null,
    endpointOf: () => null,
    peerIdOf: () => null,
    claimed: () => false,
    emit: () => undefined,
    onFailure: () => undefined,
  });
  await daemon.start();
  await vi.waitFor(() => expect(daemon.view().pid).not.toBeNull(), { timeout: 60_000 });
  await daemon.stop({ leave: true });
  return daemon;
}

test('a start that fails leaves daemons running only where another start follows', async (context) => {
  needs('/proc', context);
  const data = join(dir, 'w');
  const pid = (await leaveDaemon(data)).view().pid ?? 0;
  onTestFailed(() => void process.kill(-pid, 'SIGKILL'));
  const flags = { role: 'worker', nodeId: 'w', data, logLevel: 'silent', startDaemon: 'ipfs' };
  const config = loadConfig({ file: null, env: {}, flags });
  for (const [startsAgain, runs] of [
    [true, true],
    [false, false],
  ]) {
    const made = createAgent(config, { startsAgain: () => startsAgain === true });
    await expect(made.start()).rejects.toMatchObject({ code: 'role-not-certified' });
    await made.stop('test');
    const isThere = () => process.kill(pid, 0);
    if (runs) expect(isThere()).toBe(true);
    else expect(isThere).toThrow('ESRCH');
  }
});
