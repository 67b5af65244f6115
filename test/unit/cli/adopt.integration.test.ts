/** `adopt ipfs-cluster` against a real catalog, and a server that lists pins as a peer does. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { CID } from 'multiformats/cid';
import { create } from 'multiformats/hashes/digest';
import { expect, onTestFinished, test } from 'vitest';
import { versionsOf } from '#api/http/compat/command.ts';
import { present } from '#base/assert.ts';
import { AgentError } from '#base/error.ts';
import { adoptionProgress, adoptionState, takeOver } from '#base/wire/replication/adoption-rows.ts';
import { readRow } from '#cluster/catalog/index/query-index.ts';
import { queries } from '#cluster/catalog/queries.ts';
import { createLiveConfig } from '#cluster/config/cluster-settings.ts';
import { type Config, loadConfig } from '#cluster/config/config.ts';
import { cidOf } from '#content/ipld/cid-reference.ts';
import { localRead } from '#files/pins/api.ts';
import { createSettings } from '#fleet/monitoring/settings.ts';
import { createSharedRows } from '#fleet/monitoring/shared-rows.ts';
import { heldRemoval } from '#replication/adoption/removal-rules.ts';
import { createCa, type Issued } from '../../certificates.ts';
import { certificateOf } from '../../scenario/cluster.ts';
import type { TestAgent } from '../api/http/test-agent.ts';
import { commandLine, scratchHome } from './command-line.ts';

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
  timestamp: '2023-01-01T00:00:00Z',
  ...fields,
});

const timestampMs = Date.parse('2023-01-01T00:00:00Z');
const date = { '$bw/created': `${timestampMs}` };

/** Gives the agent the real cluster-wide settings. */
function useSettings(agent: TestAgent): Config {
  const flags = { role: 'master', nodeId: 'a', data: '/nowhere' };
  const live = createLiveConfig(loadConfig({ file: null, env: {}, flags }));
  const rows = createSharedRows({
    appliedIndex: () => agent.bench.catalog.appliedIndex(),
    query: (name, args) => agent.query(name, args, localRead) as never,
    catchUp: async () => undefined,
    propose: async (command) => agent.bench.run(command),
    onChange: ({ settings }) => live.apply(settings.values),
  });
  const settings = createSettings(live.config, rows, Date.now);
  Object.assign(agent, { monitoring: () => ({ settings }) });
  return live.config;
}

async function setUp(pins: object[], tls?: Issued) {
  const line = await commandLine();
  line.agent.verifiedCopiesOf = (cid) => line.agent.pinOf(cid)?.min ?? 0;
  const leftoversOf = async () => ({ hasKubo: true, named: 0, unnamed: 0, pins: [] });
  Object.assign(line.agent.daemons, { kuboIdOf: async () => 'kubo-1', leftoversOf });
  const config = useSettings(line.agent);
  const theirs = { pins, isCut: false, peer: 'theirs-1', version: '1.1.6', down: '' };
  const answer: RequestListener = ({ url }, response) => {
    const { version } = theirs;
    const addresses = [`/ip4/127.0.0.1/tcp/${port}/p2p/theirs1`];
    const other = theirs.peer === 'theirs-1' ? 'theirs-2' : 'another';
    const peers = [
      { id: theirs.peer, peername: 'one', version, addresses, ipfs: { id: 'kubo-1' } },
      { id: other, peername: 'two', version, addresses, ipfs: { id: 'kubo-2' } },
    ].filter(({ id }) => id !== theirs.down);
    const items = url === '/peers' ? peers : theirs.pins;
    response.write(items.map((item) => `${JSON.stringify(item)}\n`).join(''));
    if (theirs.isCut && url !== '/peers') response.addTrailers({ 'X-Stream-Error': 'it broke' });
    response.end();
  };
  const server = tls
    ? createTlsServer({ cert: readFileSync(tls.certFile), key: readFileSync(tls.keyFile) }, answer)
    : createServer(answer);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  const url = `${tls ? 'https://' : ''}127.0.0.1:${port}`;
  async function command(...words: string[]) {
    const ran = await line.run(['adopt', 'ipfs-cluster', '--json', ...words]);
    return { ...JSON.parse(ran.out.split('\n')[0] || '{}'), ...ran };
  }
  /** Finishes with the peers stopped, and the node's hand-over reported. */
  async function finish() {
    server.close();
    const { version } = await line.agent.pinset.adoption.finish().then(stateRow);
    const counts = { taken: 0, removed: 0, left: 0 };
    const progress = { stateVersion: version, ...counts, isDone: true, obstacle: null };
    line.agent.bench.run(adoptionProgress.put('peer-1', progress));
    return command('--finish');
  }
  const stateRow = () => present(readRow(line.agent.bench.db, adoptionState, ''), 'the state');
  const adopt = (...flags: string[]) => command(url, ...flags);
  const ours = (n: number) => line.agent.pinOf(cidOf(qm(n)));
  const { bench, pinOf } = line.agent;
  /** Gives the agent the engine ipfs-cluster, and this peer. */
  async function sharePinsetWith(peerId: string): Promise<void> {
    const status = await line.agent.status();
    const content = { ...status.content, engine: 'ipfs-cluster' };
    line.agent.status = async () => ({ ...status, content }) as typeof status;
    const members = [certificateOf('peer-1', 'master')];
    bench.apply(bench.log.config({ members, voters: ['peer-1'], outgoing: null }));
    const kind = 'ipfs_cluster_service';
    bench.run({ type: 'federation-peer.put', node: 'peer-1', kind, peerId, addresses: [] });
  }
  return { ...line, bench, pinOf, config, theirs, url, adopt, finish, ours, sharePinsetWith };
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
  expect(block?.labels).toEqual({ 'ipfs-cluster.direct': qm(1), ...date });
  expect(ours(2)?.allocation.peers).toEqual(['peer-1']);
  expect(ours(5)?.labels).toEqual({ team: 'a', $cid: qm(5), ...date });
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
  const counts = { new: 1, changed: 1, removedHere: 1, removed: 1, kept: 1 };
  expect(await adopt('--confirm-many')).toMatchObject(counts);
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

test('a repeat names the pins that the peer lacks, and removes them only if told to', async () => {
  const { adopt, ours, run, theirs, url } = await setUp([1, 2, 3, 4].map((n) => pinOf(n)));
  await adopt();
  await run(['pin', 'add', qm(3), '--label', 'own=1']);
  theirs.pins = [pinOf(1), pinOf(4)];
  const { code, out, err } = await run(['adopt', 'ipfs-cluster', url]);
  expect([code, err]).toEqual([4, expect.stringContaining('--confirm-many')]);
  expect(out).toContain(`${cidOf(qm(2))}  pin 2\n`);
  expect(ours(2)).not.toBeNull();
  const removals = [{ cid: cidOf(qm(2)), name: 'pin 2', wasUnpinned: false }];
  expect(await adopt('--confirm-many')).toMatchObject({ code: 0, removed: 1, removals });
  theirs.pins = [pinOf(1)];
  expect(await adopt('--keep-removed')).toMatchObject({ code: 0, removed: 0, kept: 1 });
  expect(await adopt('--confirm-many')).toMatchObject({ code: 0, removed: 0 });
  expect([1, 2, 3, 4].map((n) => ours(n) !== null)).toEqual([true, false, true, true]);
});

test('the pins of an earlier cluster are not gone from the next one', async () => {
  const { adopt, ours, theirs, bench } = await setUp([pinOf(1), pinOf(2)]);
  await adopt();
  // Its `--finish` was interrupted before it had forgotten them.
  const { value } = present(readRow(bench.db, adoptionState, ''), 'the state');
  bench.run(adoptionState.put('', { ...value, isFinishing: true }));
  Object.assign(theirs, { peer: 'stranger', pins: [pinOf(3, { allocations: [] })] });
  expect(await adopt('--confirm-many')).toMatchObject({ code: 0, new: 1, removed: 0 });
  expect(await adopt('--confirm-many')).toMatchObject({ code: 0, removed: 0 });
  expect([1, 2, 3].map(ours)).not.toContain(null);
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
  // The second peer listens too, but no node uses its kubo.
  expect((await finish()).err).toMatch(/stop these ipfs-cluster peers: one \(127.0.0.1:\d+\)\n/);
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

test('with the engine ipfs-cluster, rebalancing waits only for the operator', async () => {
  const { adopt, run, bench, sharePinsetWith } = await setUp([pinOf(1)]);
  await sharePinsetWith('theirs-1');
  expect(await adopt()).toMatchObject({ code: 0, new: 1 });
  expect(readRow(bench.db, takeOver, '')).not.toBeNull();
  const { err } = await run(['adopt', 'ipfs-cluster', '--finish']);
  expect(err).toContain('nothing is adopted yet; restart the agents with the engine kubo');
});

test('with the engine ipfs-cluster, another cluster is refused', async () => {
  const { adopt, bench, sharePinsetWith } = await setUp([pinOf(1)]);
  await sharePinsetWith('our-own');
  const before = bench.log.index();
  expect(await adopt()).toMatchObject({ code: 4, err: expect.stringContaining('pin import') });
  expect(bench.log.index()).toBe(before);
});

test('with the engine ipfs-cluster, only held pins go, and merely missing ones need --yes', async () => {
  const pins = [1, 2, 3].map((n) => pinOf(n));
  const { adopt, bench, ours, theirs, sharePinsetWith } = await setUp(pins);
  await sharePinsetWith('theirs-1');
  await adopt();
  theirs.pins = [];
  const hold = (n: number, reason: 'unpinned' | 'missing'): void => {
    for (const known of queries['clusterPins.get'](bench.db, { cids: [cidOf(qm(n))] }))
      bench.run({ type: 'batch', commands: heldRemoval(known, reason) });
  };
  hold(1, 'unpinned');
  hold(2, 'missing');
  expect(await adopt()).toMatchObject({ code: 4, removed: 0 });
  const err = expect.stringContaining('--yes');
  expect(await adopt('--confirm-many')).toMatchObject({ code: 4, removed: 1, err });
  expect([1, 2].map((n) => ours(n) !== null)).toEqual([false, true]);
  expect(await adopt('--confirm-many', '--yes')).toMatchObject({ code: 0, removed: 1 });
  expect([1, 2, 3].map((n) => ours(n) !== null)).toEqual([false, false, true]);
});

test('an allocated peer that is down stops the adoption, unless its node is known', async () => {
  const { adopt, theirs, bench } = await setUp([pinOf(1), pinOf(2), pinOf(3, { allocations: [] })]);
  const before = bench.log.index();
  theirs.down = 'theirs-2';
  const unseen = [{ id: 'theirs-2', name: '', pins: 2 }];
  expect(await adopt('--dry-run')).toMatchObject({ code: 0, unseen });
  expect(await adopt()).toMatchObject({ code: 4, err: expect.stringContaining('theirs-2') });
  expect(bench.log.index()).toBe(before);
  expect(await adopt('--confirm-unseen')).toMatchObject({ code: 0, new: 3, unseen });
  theirs.down = '';
  await adopt();
  theirs.down = 'theirs-1';
  expect(await adopt()).toMatchObject({ code: 0, unseen: [] });
});

test("a pin keeps its date through changes on both sides, and users don't see the label", async () => {
  const { adopt, theirs, run } = await setUp([pinOf(1)]);
  await adopt();
  await run(['pin', 'add', qm(1), '--label', 'own=1']);
  theirs.pins = [pinOf(1, { metadata: { team: 'a' }, timestamp: '2025-01-01T00:00:00Z' })];
  expect(await adopt()).toMatchObject({ changed: 1 });
  const [pin] = JSON.parse((await run(['pin', 'ls', '--json'])).out);
  expect([Date.parse(pin.createdAt), pin.labels]).toEqual([timestampMs, { team: 'a' }]);
});

const factorsOf = (min: number, max: number) => ({
  replication_factor_min: min,
  replication_factor_max: max,
});

test.each([
  [[-1, -1], { min: 2, max: 100 }],
  [[4, 5], { min: 4, max: 5 }],
  [[1, 1], { min: 2, max: 3 }],
])('with most pins at the factors %j, new pins get %j', async ([min = 0, max = 0], copies) => {
  const most = [1, 2].map((n) => pinOf(n, factorsOf(min, max)));
  const { adopt, config } = await setUp([...most, pinOf(3, factorsOf(2, 2))]);
  expect(await adopt()).toMatchObject({ code: 0, defaults: { factors: { min, max } } });
  expect(config.replication).toMatchObject(copies);
});

test("a peer's own file gives the default factors, but does not replace the operator's", async () => {
  const { adopt, config, home, run } = await setUp([pinOf(1)]);
  const folder = join(home, '.ipfs-cluster');
  mkdirSync(folder);
  writeFileSync(join(folder, 'identity.json'), JSON.stringify({ id: 'theirs-1' }));
  writeFileSync(join(folder, 'service.json'), JSON.stringify({ cluster: factorsOf(1, 1) }));
  await adopt();
  expect(config.replication).toMatchObject({ min: 1, max: 1 });
  await run(['config', 'set', 'replication.max', '4']);
  const defaults = { source: 'service.json', obstacle: 'replication.max is set already' };
  expect(await adopt()).toMatchObject({ defaults });
  expect(config.replication).toMatchObject({ min: 1, max: 4 });
});

test('pinning requests move under their old ids', async () => {
  const asked = { shard_size: 0, metadata: { app: 'a' } };
  const many = Array.from({ length: 1100 }, (_, n) => pinOf(n + 10, asked));
  const added = pinOf(1, { shard_size: 104_857_600 });
  const { adopt, finish, ours, run, agent } = await setUp([added, pinOf(2, asked), ...many]);
  await run(['pin', 'add', qm(2)]);
  await adopt();
  expect(await finish()).toMatchObject({ code: 0, requests: 1101 });
  const { requests } = agent.pinset;
  const listed = await requests.list({ match: 'exact', meta: { app: 'a' }, limit: 1000 });
  expect([listed.count, new Set(listed.results.map(({ created }) => created)).size]).toEqual([
    1101, 1000,
  ]);
  const { pin, created } = await requests.get(qm(10));
  expect(pin).toEqual({ cid: qm(10), name: 'pin 10', meta: { app: 'a' } });
  expect(created).toMatch(/^2023-01-01T00:00:0[01]/);
  await expect(requests.get(qm(1))).rejects.toThrow('no pin request');
  // The second pin was made here before, so it outlasts its request.
  await requests.remove(qm(10));
  await requests.remove(qm(2));
  expect([10, 2].map((n) => ours(n) !== null)).toEqual([false, true]);
  await expect(requests.get(qm(10))).rejects.toThrow('no pin request');
  await requests.add({ cid: qm(5000) }, qm(11));
  await expect(requests.get(qm(11))).rejects.toThrow('no pin request');
});

test('the plan names a node that takes no more content', async () => {
  const { adopt, agent } = await setUp([pinOf(1)]);
  const upkeep = async () => ({ bytesStored: 9, bytesFree: 0 });
  const { taggedMembers } = agent.stores();
  Object.assign(agent, { stores: () => ({ taggedMembers, upkeep }) });
  expect((await adopt('--dry-run')).full).toContain('master-1');
});

test("--ca-file also applies to the peer's certificate", async () => {
  const ca = createCa(scratchHome().home);
  const { adopt } = await setUp([pinOf(1)], ca.issue('peer', 'IP:127.0.0.1'));
  expect(await adopt()).toMatchObject({ code: 1, err: expect.stringContaining('--ca-file') });
  expect(await adopt('--ca-file', ca.certFile)).toMatchObject({ code: 0, new: 1 });
});
