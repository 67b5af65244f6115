/**
 * The leader with nodes that report by exception: resting pins cost it nothing, its counts stay
 * true, and no copy goes without fresh proofs of the others.
 */
import { afterAll, expect, test } from 'vitest';
import { present } from '../../../../src/base/assert.ts';
import { AgentError } from '../../../../src/base/error.ts';
import { createPrng } from '../../../../src/base/prng.ts';
import type { PinRecord } from '../../../../src/catalog/query-pins.ts';
import type { PinStatus } from '../../../../src/content/api.ts';
import { createMetrics } from '../../../../src/node/telemetry/metrics.ts';
import { createChallenges } from '../../../../src/replication/leader/challenges.ts';
import { createObserved } from '../../../../src/replication/leader/observed.ts';
import { createProofs } from '../../../../src/replication/leader/proofs.ts';
import { createReconciler } from '../../../../src/replication/leader/reconciler.ts';
import { createSamples } from '../../../../src/replication/leader/samples.ts';
import { createOrders, type Orders } from '../../../../src/replication/orders.ts';
import { createRepairBudget } from '../../../../src/replication/plan/repair-budget.ts';
import { atRisk } from '../../../../src/replication/plan/safety.ts';
import { stopImpactOf } from '../../../../src/replication/stop-impact.ts';
import type { Command } from '../../../../src/wire/command.ts';
import { certificateOf } from '../../../scenario/cluster.ts';
import { createFakeEngine, pinStatus } from '../fake-engine.ts';
import { createPinCatalog, pinRecord } from '../pin-catalog.ts';

const metrics = createMetrics();
afterAll(() => metrics.stop());

const right = { epoch: '0'.repeat(32), term: 3 };
const peers = ['a', 'b', 'c'];
const cidAt = (i: number): string => `pin${String(i).padStart(5, '0')}`;
const pairs = (count: number): PinRecord[] =>
  Array.from({ length: count }, (_, i) => pinRecord(cidAt(i), ['a', 'b'], { min: 2, max: 2 }));

function setUp(pins: readonly PinRecord[], secrets: Readonly<Record<string, string>> = {}) {
  const catalog = createPinCatalog(pins);
  const observed = createObserved();
  const engines = new Map(peers.map((peer) => [peer, createFakeEngine(secrets[peer])]));
  const engineOf = (peer: string) => present(engines.get(peer), peer);
  for (const { cid, allocation } of pins)
    for (const peer of allocation.peers) engineOf(peer).set(cid, 'pinned');
  const seen = { examined: 0, entries: [] as Command[], damaged: [] as string[] };
  const hung = new Set<string>();
  let clockMs = 0;
  let seq = 0;
  const nowMs = () => clockMs;
  const give: Orders['give'] = async (to, order, timeoutMs) => {
    if (hung.has(to)) throw new AgentError('timeout', 'no answer');
    const nothing = () => undefined;
    return createOrders({
      self: to,
      engine: engineOf(to),
      metrics,
      order: async () => ({ execute: true, fence: right.term }),
      mayAct: () => right,
      request: () => Promise.reject(new Error('nobody is asked')),
      onDamaged: () => seen.damaged.push(to),
      onHurry: nothing,
      onMissing: nothing,
      onRefused: nothing,
      onExecuted: nothing,
    }).give(to, order, timeoutMs);
  };
  const touch = (cid: string) => reconciler.touch([cid]);
  const common = { observed, metrics, nowMs, give, actingTerm: () => right.term };
  const challenges = createChallenges({
    ...common,
    self: 'leader',
    orders: { give, take: () => Promise.reject(new Error('not asked')) },
    alive: () => new Set(peers),
    onVerified: touch,
    onUnproved: touch,
    onFailed: () => undefined,
  });
  const proofs = createProofs({ ...common, challenges, onCopies: (cids) => cids.forEach(touch) });
  const cluster = {
    members: () => peers.map((peer) => certificateOf(peer, 'master')),
    isDraining: () => false,
    leadsSinceMs: () => 0,
  };
  const reconciler = createReconciler({
    ...common,
    ...cluster,
    challenges,
    proofs,
    budget: createRepairBudget({ bytesPerSecond: 1e9, burstSeconds: 1 }),
    prng: createPrng(1),
    repairGraceMs: 20_000,
    wallMs: nowMs,
    healthOf: () => ({ health: 'healthy', flapsForMs: 0, state: 'alive', lastSeenMs: 0 }),
    mayAct: () => right,
    mayChange: () => right,
    appliedIndex: catalog.appliedIndex,
    query: (name, args) => {
      if (name === 'pins.getMany') seen.examined += (args as { cids: [] }).cids.length;
      return catalog.query(name, args);
    },
    propose: async (command) => {
      seen.entries.push(command);
      for (const one of command.type === 'batch' ? command.commands : [command])
        if (one.type === 'allocation.set') {
          const { peers: to, reliesOn, reason } = one;
          catalog.allocate(one.cid, { peers: to, reliesOn, reason });
        }
      return { ok: true, index: catalog.appliedIndex(), version: 1, value: null };
    },
    event: () => undefined,
    onFailure: (_, error) => expect.fail(String(error)),
  });

  /** A full report from each of these nodes. */
  function report(from: string[], listed: PinStatus[] = [], through?: number | null): void {
    for (const peer of from) {
      const { changed } = observed.accept(
        peer,
        {
          epoch: right.epoch,
          incarnation: 1,
          seq: ++seq,
          full: true,
          more: false,
          gone: [],
          pins: listed.map((status) => ({ ...status })),
          usage: { bytesStored: 0, bytesFree: 1e12, blocks: 0 },
          holdsContent: true,
          through: through === undefined ? catalog.appliedIndex() : through,
        },
        clockMs,
      );
      reconciler.touch(changed);
    }
  }

  async function settle(rounds = 20) {
    for (let i = 0; i < rounds && (i === 0 || reconciler.isBusy()); i++) {
      await reconciler.round();
      await proofs.idle();
      await challenges.idle();
    }
    return { short: reconciler.summary()?.underReplicated, checking: reconciler.checking() };
  }

  const takeSamples = createSamples({
    ...common,
    proofs,
    prng: createPrng(2),
    query: catalog.query,
    nodes: reconciler.nodes,
  });
  async function risked(peer: string) {
    const deps = { ...common, ...cluster, links: () => [], term: () => right.term };
    const { held, moreAtRisk = 0 } = await stopImpactOf(peer, { ...deps, query: catalog.query });
    return held && atRisk(held).length + moreAtRisk;
  }

  report(peers);
  return {
    catalog,
    observed,
    reconciler,
    engineOf,
    seen,
    hung,
    report,
    settle,
    risked,
    sample: () => takeSamples().then(proofs.idle),
    pass: (ms: number) => (clockMs += ms),
  };
}

test('a new leader counts 3,000 resting pins as verified without reading or keeping them', async () => {
  const { settle, seen, observed, reconciler } = setUp(pairs(3000));
  expect(await settle()).toEqual({ short: 0, checking: 0 });
  expect(reconciler.summary()?.pins).toBe(3000);
  expect(seen.examined).toBeLessThanOrEqual(250);
  expect([...observed.nodes()].map(({ pins }) => pins.size)).toEqual([0, 0, 0]);
});

test('the counts follow exceptions, a node that vouches for nothing, and a silent node', async () => {
  const { settle, report, pass } = setUp(pairs(3000));
  const lost = [pinStatus(cidAt(2999), 'queued')];
  report(['a'], lost);
  expect(await settle()).toEqual({ short: 1, checking: 0 });
  report(['b'], [], null);
  expect(await settle()).toEqual({ short: 1, checking: 2999 });
  report(['a', 'b']);
  expect(await settle()).toEqual({ short: 0, checking: 0 });
  pass(7000);
  report(['a', 'c']);
  expect(await settle()).toEqual({ short: 3000, checking: 0 });
});

test('a new allocation is not verified until its node has reported on it', async () => {
  const { catalog, settle, report } = setUp(pairs(300));
  await settle();
  catalog.put(pinRecord('zzz', [], { bytes: null }));
  await settle();
  expect(catalog.get('zzz').allocation.peers).toHaveLength(1);
  expect(await settle()).toEqual({ short: 1, checking: 0 });
  report(peers);
  expect(await settle()).toEqual({ short: 0, checking: 0 });
});

test('a new leader finds the allocations that a node has not reported on', async () => {
  const { catalog, settle } = setUp(pairs(300));
  catalog.allocate(cidAt(299), { peers: ['a', 'c'] });
  expect(await settle()).toEqual({ short: 1, checking: 0 });
});

test('a lost node is replaced a window at a time, with many changes in each entry', async () => {
  const { catalog, settle, report, pass, seen } = setUp(pairs(4500));
  const copiesOnC = () => catalog.query('allocations.count', { peer: 'c' });
  pass(30_000);
  report(['a', 'c']);
  await settle();
  expect(await copiesOnC()).toEqual({ count: 4000 });
  expect(seen.entries.length).toBeLessThan(20);
  pass(1000);
  report(['a', 'c'], [], null);
  pass(3000);
  await settle();
  expect(await copiesOnC()).toEqual({ count: 4500 });
});

const three = pinRecord('x', peers, { min: 2, max: 2 });

test('a trim waits for fresh proofs of the copies that stay', async () => {
  const { catalog, settle, seen, engineOf, report, observed } = setUp([three]);
  await settle(1);
  expect(seen.entries).toEqual([]);
  await settle();
  const { peers: kept, reliesOn } = catalog.get('x').allocation;
  expect([kept.length, reliesOn]).toEqual([2, kept]);
  for (const peer of kept) expect(engineOf(peer).asked).toEqual(['prove x']);
  report(peers);
  await settle();
  expect([...observed.nodes()].map(({ pins }) => pins.size)).toEqual([0, 0, 0]);
});

test.each(['rotten', 'missing', 'hung'])('no trim relies on a %s copy', async (fault) => {
  const pin = pinRecord('x', ['a', 'b', 'gone'], { min: 2, max: 2 });
  const made = setUp([], fault === 'rotten' ? { b: 'rotten' } : {});
  made.catalog.put(pin);
  made.engineOf('a').set('x', 'pinned');
  if (fault !== 'missing') made.engineOf('b').set('x', 'pinned');
  if (fault === 'hung') made.hung.add('b');
  await made.settle();
  expect(made.seen.entries).toEqual([]);
});

test('a surplus copy is released on fresh proofs only, whatever the catalog says', async () => {
  const [pin] = pairs(1) as [PinRecord];
  const allocation = { ...pin.allocation, reliesOn: ['a', 'b'] };
  const { settle, report, reconciler, hung, pass } = setUp([{ ...pin, allocation }]);
  report(['c'], [pinStatus(pin.cid)]);
  hung.add('b');
  await settle();
  expect(reconciler.releasable('c')).toEqual([]);
  hung.clear();
  await settle();
  await settle();
  expect(reconciler.releasable('c')).toEqual([pin.cid]);
  pass(61_000);
  expect(reconciler.releasable('c')).toEqual([]);
});

test('a sample finds the node whose blocks are rotten, and leaves no trace of the others', async () => {
  const sound = setUp(pairs(2000));
  await sound.sample();
  expect(sound.engineOf('a').asked.length).toBeGreaterThan(0);
  expect([...sound.observed.nodes()].map(({ pins }) => pins.size)).toEqual([0, 0, 0]);

  const { settle, sample, seen } = setUp(pairs(2000), { b: 'rotten' });
  await settle();
  await sample();
  expect((await settle(3)).short).toBeGreaterThan(0);
  expect(new Set(seen.damaged)).toEqual(new Set(['b']));
});

test('a node that reports but lets challenges time out counts as gone until it answers', async () => {
  const { settle, sample, hung, pass, observed } = setUp(pairs(10));
  const heartbeats = (ms: number) => {
    pass(ms);
    for (const node of observed.nodes()) node.reportedMs += ms;
  };
  hung.add('b');
  await sample();
  heartbeats(7000);
  expect((await settle()).short).toBe(10);
  hung.clear();
  await sample();
  expect((await settle()).short).toBe(0);
});

test('safe-to-stop counts all pins of a node, and believes exceptions over placements', async () => {
  const pins = pairs(2000).map((pin) => ({ ...pin, min: 1 }));
  const { risked, report, catalog } = setUp(pins);
  expect(await risked('a')).toBe(0);
  report(['b'], [pinStatus(cidAt(1999), 'unavailable')]);
  expect([await risked('a'), await risked('b')]).toEqual([1, 0]);
  // It may have been added on `a` a moment ago.
  catalog.put(pinRecord('zzz', []));
  expect(await risked('a')).toBe(2);
  report(['a']);
  report(['b'], [], null);
  expect([await risked('a'), await risked('b')]).toEqual([2000, null]);
});
