/** `adopt ipfs-cluster` against a real catalog, and a server that lists pins as a peer does. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { CID } from 'multiformats/cid';
import { create } from 'multiformats/hashes/digest';
import { expect, onTestFinished, test } from 'vitest';
import { AgentError } from '../../../src/base/error.ts';
import { cidOf } from '../../../src/content/formats/cid-reference.ts';
import { versionsOf } from '../../../src/http/compat/command.ts';
import { commandLine } from './command-line.ts';

const hashOf = (n: number) => create(0x12, createHash('sha256').update(`${n}`).digest());
const qm = (n: number): string => CID.createV0(hashOf(n)).toString();
const pinOf = (n: number, fields: object = {}) => ({
  cid: qm(n),
  name: `pin ${n}`,
  type: 'pin',
  mode: 'recursive',
  replication_factor_min: 1,
  replication_factor_max: 2,
  allocations: ['theirs-1', 'theirs-2'],
  metadata: null,
  expire_at: '0001-01-01T00:00:00Z',
  timestamp: '2024-01-01T00:00:00Z',
  ...fields,
});

async function setUp(pins: object[]) {
  const line = await commandLine();
  line.agent.verifiedCopiesOf = (cid) => line.agent.pinOf(cid)?.min ?? 0;
  Object.assign(line.agent.daemons, { kuboIdOf: async () => 'kubo-1' });
  const theirs = { pins, isCut: false, peer: 'theirs-1', version: '1.1.6' };
  const server = createServer(({ url }, response) => {
    const { version } = theirs;
    const addresses = [`/ip4/127.0.0.1/tcp/${port}/p2p/theirs1`];
    const peers = [
      { id: theirs.peer, peername: 'one', version, addresses, ipfs: { id: 'kubo-1' } },
    ];
    const items = url === '/peers' ? peers : theirs.pins;
    response.write(items.map((item) => `${JSON.stringify(item)}\n`).join(''));
    if (theirs.isCut && url !== '/peers') response.addTrailers({ 'X-Stream-Error': 'it broke' });
    response.end();
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  async function adopt(...flags: string[]) {
    const ran = await line.run(['adopt', 'ipfs-cluster', `127.0.0.1:${port}`, '--json', ...flags]);
    return { ...JSON.parse(ran.out.split('\n')[0] || '{}'), ...ran };
  }
  const ours = (n: number) => line.agent.pinOf(cidOf(qm(n)));
  return { ...line, bench: line.agent.bench, pinOf: line.agent.pinOf, theirs, adopt, ours };
}

test('a pin arrives whole, allocated to the node on its kubo, and a dry run changes nothing', async () => {
  const fields = { metadata: { note: `${'x'.repeat(254)}🙂y` }, expire_at: '2100-01-01T00:00:00Z' };
  const { adopt, ours, bench } = await setUp([pinOf(1, fields)]);
  const before = bench.log.index();
  expect(await adopt('--dry-run')).toMatchObject({ code: 0, new: 1 });
  expect(bench.log.index()).toBe(before);
  expect(await adopt()).toMatchObject({ code: 0, new: 1, notes: [] });
  expect(ours(1)).toMatchObject({
    name: 'pin 1',
    min: 1,
    max: 2,
    labels: { note: 'x'.repeat(254), 'note+1': '🙂y', $cid: qm(1) },
    expiresAtMs: Date.parse(fields.expire_at),
    allocation: { peers: ['peer-1'] },
  });
});

test('direct, sharded and twin pins move, and one that cannot is named', async () => {
  const part = { type: 'shard-pin', mode: 'direct' };
  const foreign = CID.createV1(0x78, hashOf(9)).toString();
  const {
    adopt,
    ours,
    pinOf: find,
  } = await setUp([
    pinOf(1, { mode: 'direct' }),
    pinOf(2, { type: 'meta-pin', mode: 'direct', name: 'big', allocations: [] }),
    pinOf(3, { ...part, name: 'big-shard-0', allocations: ['theirs-2'] }),
    pinOf(4, { ...part, name: 'big-shard-1', allocations: ['theirs-1'] }),
    pinOf(5, { metadata: { team: 'a', ['k'.repeat(64)]: 'v' } }),
    pinOf(5, { cid: cidOf(qm(5)), metadata: { bellwether: 'pin' } }),
    pinOf(6, { expire_at: '2020-01-01T00:00:00Z' }),
    pinOf(9, { cid: foreign }),
  ]);
  expect(await adopt()).toMatchObject({
    code: 1,
    new: 3,
    skipped: 3,
    notes: [{ reason: expect.stringContaining('does not fit') }],
    refused: [{ cid: foreign, reason: expect.stringContaining('codec 0x78') }],
  });
  const block = find(CID.createV1(0x55, hashOf(1)).toString());
  expect(block?.labels).toEqual({ 'ipfs-cluster.direct': qm(1) });
  expect(ours(2)?.allocation.peers).toEqual(['peer-1']);
  expect(ours(5)?.labels).toEqual({ team: 'a', $cid: qm(5) });
  expect([1, 3, 4, 6].map(ours)).toEqual([null, null, null, null]);
});

test('a repeat takes their changes and removals, and undoes none of ours', async () => {
  const { adopt, ours, run, theirs } = await setUp([1, 2, 3, 4, 5].map((n) => pinOf(n)));
  await run(['pin', 'add', qm(4), '--min', '3', '--max', '3', '--label', 'own=1']);
  await adopt();
  await run(['pin', 'add', qm(1), '--max', '5']);
  await run(['pin', 'rm', qm(2), qm(5)]);
  const later = { timestamp: '2025-01-01T00:00:00Z' };
  theirs.pins = [pinOf(1, { name: 'renamed', ...later }), pinOf(2), pinOf(5, later)];
  expect(await adopt()).toMatchObject({ new: 1, changed: 1, removedHere: 1, removed: 1, kept: 1 });
  expect(ours(1)).toMatchObject({ name: 'renamed', max: 5 });
  expect(ours(4)).toMatchObject({ name: 'pin 4', min: 3, labels: { own: '1' } });
  expect([2, 3, 5].map((n) => ours(n) !== null)).toEqual([false, false, true]);
  theirs.pins[0] = pinOf(1); // as a peer that lags lists it
  expect(await adopt()).toMatchObject({ new: 0, changed: 0, removed: 0 });
});

test('a cut-off list, another cluster, and many removals remove nothing', async () => {
  const all = Array.from({ length: 350 }, (_, n) => pinOf(n));
  const { adopt, ours, theirs } = await setUp(all);
  await adopt();
  theirs.pins = all.slice(1);
  theirs.isCut = true;
  expect(await adopt()).toMatchObject({ code: 1, err: expect.stringContaining('it broke') });
  theirs.isCut = false;
  theirs.peer = 'stranger';
  expect(await adopt()).toMatchObject({ code: 4, err: expect.stringContaining('another ipfs') });
  theirs.peer = 'theirs-1';
  theirs.pins = all.slice(101);
  expect(await adopt()).toMatchObject({ code: 4, err: expect.stringContaining('--confirm-many') });
  expect(ours(0)).not.toBeNull();
  expect(await adopt('--confirm-many')).toMatchObject({ code: 0, removed: 101 });
});

test('after a failure between two pages, the command continues', async () => {
  const { adopt, agent } = await setUp(Array.from({ length: 310 }, (_, n) => pinOf(n)));
  const { propose } = agent;
  let left = 2;
  agent.propose = (...how) =>
    left-- === 0 ? Promise.reject(new AgentError('stopped', 'killed')) : propose(...how);
  expect(await adopt()).toMatchObject({ code: 9, err: expect.stringContaining('Repeat the') });
  const again = await adopt();
  expect([again.code, again.new + again.same, again.same > 0]).toEqual([0, 310, true]);
});

test('--finish needs an adoption, verified copies and stopped peers', async () => {
  const { adopt, agent, run } = await setUp([pinOf(1)]);
  const finish = () => run(['adopt', 'ipfs-cluster', '--finish']);
  expect((await finish()).err).toContain('nothing is adopted');
  await adopt();
  expect((await finish()).err).toContain('stop these ipfs-cluster peers: one (127.0.0.1:');
  const { pins } = await agent.pins(null, 1);
  const copies = [{ node: 'm1', status: { lastError: "kubo's disk is full" } }] as never;
  const lacking = pins.map((pin) => ({ ...pin, verified: 0, copies }));
  agent.pins = async () => ({ pins: lacking, next: null });
  const err = expect.stringMatching(`${qm(1)}: .*; m1: kubo's disk is full`);
  expect(await finish()).toMatchObject({ code: 9, err });
});

test("a Bellwether node's own port is refused", async () => {
  const { adopt, theirs, bench } = await setUp([pinOf(1)]);
  const before = bench.log.index();
  theirs.version = versionsOf('0.3.0').cluster;
  expect(await adopt()).toMatchObject({ code: 2, err: expect.stringContaining('clusterApi.port') });
  expect(bench.log.index()).toBe(before);
});

test('with the engine ipfs-cluster, no adoption is left for rebalancing to wait for', async () => {
  const { adopt, agent, run } = await setUp([pinOf(1)]);
  const status = await agent.status();
  agent.status = async () => ({
    ...status,
    content: { ...status.content, engine: 'ipfs-cluster' },
  });
  expect(await adopt()).toMatchObject({ code: 0, new: 1 });
  const { err } = await run(['adopt', 'ipfs-cluster', '--finish']);
  expect(err).toContain('nothing is adopted yet; restart the agents with the engine kubo');
});
