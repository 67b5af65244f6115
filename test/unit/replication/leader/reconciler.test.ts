/**
 * The safe branch: whatever goes wrong while a leader looks at what there is, and however little it
 * is known, it decides nothing; and a right to act that was lost meanwhile stops what was planned.
 */
import { afterEach, describe, expect, test } from 'vitest';
import { present } from '../../../../src/base/assert.ts';
import { AgentError } from '../../../../src/base/error.ts';
import { createPrng } from '../../../../src/base/prng.ts';
import type { PinRecord } from '../../../../src/catalog/query-pins.ts';
import { createMetrics } from '../../../../src/node/telemetry/metrics.ts';
import { createObserved } from '../../../../src/replication/leader/observed.ts';
import {
  createReconciler,
  type ReconcilerDeps,
} from '../../../../src/replication/leader/reconciler.ts';
import { createRepairBudget } from '../../../../src/replication/plan/repair-budget.ts';
import type { Command } from '../../../../src/wire/command.ts';
import type { Certificate } from '../../../../src/wire/member.ts';
import { pinStatus } from '../fake-engine.ts';
import { createPinCatalog } from '../pin-catalog.ts';

const metrics = createMetrics();
afterEach(() => metrics.stop());

const cid = 'bafkreihdlwsafjmtwsuce4tvyq2mauev5ac7ozoyrue4wngijikj3o2xdq';
const pin = {
  cid,
  name: 'a',
  bytes: 10,
  blocks: 1,
  min: 1,
  max: 1,
  labels: {},
  expiresAtMs: null,
  version: 5,
  createdIndex: 5,
  createdAtMs: 1,
  allocation: { peers: [], version: 0, reliesOn: [], term: 0, reason: '' },
};
const right = { epoch: 'e', term: 3 };

const member = (peerId: string): Certificate => ({
  peerId,
  name: peerId,
  role: 'master',
  rank: 3000,
  zone: 'z',
  votes: true,
  leads: true,
});

const reportOf = (bytesFree: number) => ({
  epoch: '0'.repeat(32),
  incarnation: 1,
  seq: 1,
  full: true,
  more: false,
  pins: [],
  gone: [],
  usage: { bytesStored: 0, bytesFree, blocks: 0 },
  holdsContent: true,
});

const catalogOf = (pins: readonly PinRecord[]) => createPinCatalog(pins).query;

function setUp(change: Partial<ReconcilerDeps>) {
  const proposed: Command[] = [];
  const orders: string[] = [];
  const observed = createObserved();
  observed.accept('p1', reportOf(1e12), 1000);
  const driver = createReconciler({
    observed,
    challenges: { ask: () => orders.push('challenge') },
    proofs: { ask: () => orders.push('proofs') > 0 },
    budget: createRepairBudget({ bytesPerSecond: 1e9, burstSeconds: 1 }),
    metrics,
    prng: createPrng(1),
    repairGraceMs: 1000,
    nowMs: () => 1000,
    wallMs: () => 1000,
    leadsSinceMs: () => 0,
    healthOf: () => ({ health: 'healthy', flapsForMs: 0, state: 'alive', lastSeenMs: 0 }),
    mayAct: () => right,
    mayChange: () => right,
    isDraining: () => false,
    members: () => [member('p1')],
    query: catalogOf([pin]),
    appliedIndex: () => 9,
    propose: async (command) => {
      proposed.push(command);
      return { ok: true, index: 9, version: 9, value: null };
    },
    give: async () => orders.push('order'),
    event: () => undefined,
    onFailure: () => undefined,
    ...change,
  });
  return { driver, observed, proposed, orders };
}

test('a leader that may act allocates', async () => {
  const { driver, proposed } = setUp({});
  await driver.round();
  expect(proposed).toMatchObject([{ type: 'allocation.set', cid, peers: ['p1'] }]);
});

test.each([
  ['an error of no known class', new Error('something')],
  ['not even an error', 'text'],
])('%s half-way through the pins decides nothing', async (_, thrown) => {
  let pages = 0;
  const catalog = createPinCatalog();
  const { driver, proposed, orders } = setUp({
    query: async (name, args) => {
      if (name === 'pins.getMany' && ++pages > 1) throw thrown;
      return catalog.query(name, args);
    },
  });
  await driver.round();
  const cids = Array.from({ length: 600 }, (_, i) => `${cid}${i}`);
  for (const one of cids) catalog.put({ ...pin, cid: one, bytes: null });
  driver.touch(cids);
  await expect(driver.round()).rejects.toBe(thrown);
  expect(pages).toBe(2);
  expect([proposed, orders]).toEqual([[], []]);
});

test('without a member of known health nothing is decided either', async () => {
  const { driver, proposed } = setUp({
    healthOf: () => {
      throw new TypeError('no score');
    },
  });
  await expect(driver.round()).rejects.toThrow('no score');
  expect(proposed).toEqual([]);
});

test('a right to act that ended while it planned carries nothing out', async () => {
  let asked = 0;
  const { driver, proposed } = setUp({
    mayChange: () => {
      asked += 1;
      return null;
    },
  });
  await driver.round();
  expect(asked).toBeGreaterThan(0);
  expect(proposed).toEqual([]);
});

test('a node that is gone neither fetches nor fails any more', async () => {
  let nowMs = 1000;
  const { driver, observed } = setUp({ nowMs: () => nowMs });
  const report = { epoch: '0'.repeat(32), incarnation: 1, full: false, more: false, gone: [] };
  const usage = { bytesStored: 0, bytesFree: 1e12, blocks: 0 };
  const pins = [{ ...pinStatus(cid, 'fetching') }, { ...pinStatus('other', 'failed') }];
  observed.accept('p1', { ...report, seq: 2, pins, usage, holdsContent: true }, nowMs);
  await driver.round();
  expect(driver.summary()).toMatchObject({ fetching: 1, failed: 1 });
  nowMs += 60_000;
  await driver.round();
  expect(driver.summary()).toMatchObject({ fetching: 0, failed: 0 });
});

test('a copy is released by a leader that may act, and by no other', async () => {
  let acting: typeof right | null = right;
  const allocation = { ...pin.allocation, peers: ['p1'], version: 6 };
  const { driver, observed } = setUp({
    mayAct: () => acting,
    members: () => [member('p1'), member('p2')],
    query: catalogOf([{ ...pin, allocation }]),
  });
  const report = { epoch: '0'.repeat(32), incarnation: 1, seq: 2, full: true, more: false };
  const usage = { bytesStored: 0, bytesFree: 1e12, blocks: 0 };
  const pins = [{ ...pinStatus(cid) }];
  for (const peer of ['p1', 'p2'])
    observed.accept(peer, { ...report, gone: [], pins, usage, holdsContent: true }, 1000);
  const placed = present(observed.copy(cid, 'p1'), 'the allocated copy');
  placed.verifiedTerm = right.term;
  await driver.round();
  expect(driver.releasable('p2')).toEqual([cid]);
  // It slept and does not know yet that another one leads.
  acting = null;
  expect(driver.releasable('p2')).toEqual([]);
});

test('a copy that nobody needs any more is released before it is whole', async () => {
  const allocation = { ...pin.allocation, peers: ['p1'], version: 6 };
  const { driver, observed } = setUp({
    members: () => [member('p1'), member('p2')],
    query: catalogOf([{ ...pin, allocation }]),
  });
  for (const [peer, state] of [['p1', 'pinned'] as const, ['p2', 'fetching'] as const]) {
    const pins = [{ ...pinStatus(cid, state) }];
    observed.accept(peer, { ...reportOf(1e12), seq: 2, pins }, 1000);
  }
  await driver.round();
  expect(driver.releasable('p2')).toEqual([]);
  present(observed.copy(cid, 'p1'), 'the allocated copy').verifiedTerm = right.term;
  await driver.round();
  expect(driver.releasable('p2')).toEqual([cid]);
});

test('pins that find no room are told once, however the room on a full disk changes', async () => {
  const observed = createObserved();
  const told: unknown[] = [];
  const { driver } = setUp({
    observed,
    event: (type, data) => told.push([type, Reflect.get(data, 'pins')]),
  });
  for (const bytesFree of [9, 8, 7]) {
    observed.accept('p1', reportOf(bytesFree), 1000);
    await driver.round();
  }
  expect(told).toEqual([['copies-short', 1]]);
});

test('what is told of a large cluster without room stays small', async () => {
  const observed = createObserved();
  const members = Array.from({ length: 500 }, (_, i) => {
    const peerId = `12D3KooW${String(i).padStart(44, '0')}`;
    observed.accept(peerId, reportOf(0), 1000);
    const role = 'master' as const;
    return { peerId, name: `m${i}`, role, rank: 3000, zone: 'z', votes: true, leads: true };
  });
  const pins = Array.from({ length: 50 }, (_, i) => ({ ...pin, cid: `${cid}${i}` }));
  let bytes = 0;
  const { driver } = setUp({
    observed,
    members: () => members,
    query: catalogOf(pins),
    event: (_, data) => {
      bytes = JSON.stringify(data).length;
    },
  });
  await driver.round();
  expect(bytes).toBeGreaterThan(0);
  expect(bytes).toBeLessThan(64 * 1024);
});

describe('of many pins on a node of release 0.1.0', () => {
  const allocation = { ...pin.allocation, peers: ['p1'], version: 6 };
  const cidAt = (i: number): string => `pin${String(i).padStart(5, '0')}`;

  /** A catalog of 3000 pins at rest, all proved; it counts what it hands out. */
  async function many(change: Partial<ReconcilerDeps> = {}) {
    const cids = Array.from({ length: 3000 }, (_, i) => cidAt(i));
    const catalog = createPinCatalog(cids.map((one) => ({ ...pin, cid: one, allocation })));
    let nowMs = 1000;
    let seq = 1;
    let breaks = 0;
    const read = new Set<string>();
    const query: ReconcilerDeps['query'] = async (name, args) => {
      if (name === 'pins.getMany') {
        if (breaks-- > 0) throw new AgentError('overloaded', 'a busy catalog');
        for (const one of (args as { cids: string[] }).cids) read.add(one);
      }
      return catalog.query(name, args);
    };
    let term = right.term;
    const mayAct = () => ({ ...right, term });
    const { appliedIndex } = catalog;
    const made = setUp({ query, appliedIndex, nowMs: () => nowMs, mayAct, ...change });
    const report = (full: boolean, held: readonly string[]) => {
      const pins = held.map((one) => ({ ...pinStatus(one) }));
      made.observed.accept('p1', { ...reportOf(1e12), seq: ++seq, full, pins }, nowMs);
    };
    report(true, cids);
    for (const copy of made.observed.node('p1')?.pins.values() ?? [])
      copy.verifiedTerm = right.term;
    /** Runs rounds until nothing is left to do, and returns how many pins they examined. */
    const round = async (): Promise<number> => {
      read.clear();
      for (let i = 0; i === 0 || (i < 10 && made.driver.isBusy()); i++) await made.driver.round();
      return read.size;
    };
    expect(await round()).toBe(3000);
    return {
      ...made,
      catalog,
      report,
      round,
      pass: (ms: number) => (nowMs += ms),
      breakOnce: () => (breaks = 1),
      lead: () => term++,
    };
  }

  const fresh = (one: string) => ({ ...pin, cid: one, bytes: null });

  test('only those are looked at that have changed, and the sums stay true', async () => {
    const { driver, observed, catalog, proposed, round } = await many();
    expect(await round()).toBe(0);
    expect(driver.summary()).toMatchObject({ pins: 3000, underReplicated: 0 });

    catalog.put(fresh('new'));
    expect(await round()).toBe(1);
    expect(proposed).toMatchObject([{ type: 'allocation.set', cid: 'new', peers: ['p1'] }]);
    expect(driver.summary()).toMatchObject({ pins: 3001, underReplicated: 1 });

    catalog.remove('new');
    const doubted = present(observed.copy(cidAt(7), 'p1'), 'a copy');
    Object.assign(doubted, { verifiedTerm: null, doubtedSinceMs: 0 });
    driver.touch([cidAt(7)]);
    expect(await round()).toBe(2);
    expect(driver.summary()).toMatchObject({ pins: 3000, underReplicated: 1 });
  });

  test('what a round could not do is done by a later one', async () => {
    let paused = true;
    let fails = 1;
    const proposed: string[] = [];
    const { catalog, round, breakOnce, pass } = await many({
      mayChange: () => (paused ? null : right),
      propose: async (command) => {
        if (fails-- > 0) throw new AgentError('timeout', 'a busy moment');
        for (const one of command.type === 'batch' ? command.commands : [command])
          if (one.type === 'allocation.set') {
            proposed.push(one.cid);
            catalog.allocate(one.cid, { peers: one.peers });
          }
        return { ok: true, index: 9, version: 9, value: null };
      },
    });
    const first = cidAt(3000);
    catalog.put(fresh(first));
    breakOnce();
    await expect(round()).rejects.toThrow('a busy catalog');
    await round();
    expect(proposed).toEqual([]);
    paused = false;
    await round();
    pass(500);
    await round();
    expect([fails < 0, proposed]).toEqual([true, [first]]);
    // More than fit into a round.
    const more = Array.from({ length: 1500 }, (_, i) => cidAt(3001 + i));
    for (const one of more) catalog.put(fresh(one));
    await round();
    expect(new Set(proposed)).toEqual(new Set([first, ...more]));
  });

  test('all are looked at in a new term, where no earlier proof counts', async () => {
    const { driver, round, lead } = await many();
    lead();
    expect(await round()).toBe(3000);
    expect(driver.checking()).toBe(3000);
  });

  test('all are short when the node is gone, and are looked at again after a while', async () => {
    const { driver, report, round, pass } = await many();
    pass(60_000);
    expect(await round()).toBe(3000);
    expect(driver.summary()).toMatchObject({ underReplicated: 3000 });
    report(false, []);
    expect(await round()).toBe(3000);
    expect(await round()).toBe(0);
    pass(1000);
    expect(await round()).toBe(0);
    for (let i = 0; i < 2; i++) {
      pass(60_000);
      report(false, []);
      expect(await round()).toBe(3000);
    }
  });
});

test('a surplus copy is kept as soon as one that it relies on is gone', async () => {
  let nowMs = 1000;
  const allocation = { ...pin.allocation, peers: ['p1'], version: 6 };
  const { driver, observed } = setUp({
    query: catalogOf([{ ...pin, allocation }]),
    nowMs: () => nowMs,
    members: () => [member('p1'), member('p2')],
  });
  for (const peer of ['p1', 'p2'])
    observed.accept(peer, { ...reportOf(1e12), seq: 2, pins: [{ ...pinStatus(cid) }] }, nowMs);
  present(observed.copy(cid, 'p1'), 'the allocated copy').verifiedTerm = right.term;
  await driver.round();
  expect(driver.releasable('p2')).toEqual([cid]);
  nowMs += 60_000; // and no round since
  expect(driver.releasable('p2')).toEqual([]);
});
