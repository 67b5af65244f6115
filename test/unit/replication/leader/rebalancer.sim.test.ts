import { expect, test } from 'vitest';
import { createPrng } from '#base/prng.ts';
import { monitoringRowOf } from '#base/wire/fleet/monitoring-rows.ts';
import { adoptionProgress, adoptionState, takeOver } from '#base/wire/replication/adoption-rows.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { pinRecord } from '../pin-catalog.ts';
import { startFleet } from './modelled-fleet.ts';
import { cidAt } from './test-leader.ts';

const gigabyte = 1e9;
const four = { a: gigabyte, b: gigabyte, c: gigabyte, d: gigabyte };

/** Pins of 1 to 100 kB. */
function pinsOn(peers: string[], count: number, more: Partial<PinRecord> = {}): PinRecord[] {
  const prng = createPrng(count);
  return Array.from({ length: count }, (_, i) => {
    const bytes = Math.round(1000 * 100 ** prng.float());
    return pinRecord(cidAt(i), peers, { min: 2, max: peers.length, bytes, ...more });
  });
}

const total = (pins: PinRecord[]) => pins.reduce((sum, { bytes }) => sum + (bytes ?? 0), 0);

test('a fourth node receives its share and little more, and then nothing moves for ten minutes', () => {
  const pins = pinsOn(['a', 'b', 'c'], 1000);
  const share = (3 / 4) * total(pins);
  const fleet = startFleet(four, pins);
  fleet.run(20);
  expect(fleet.progress()).toMatchObject({ state: 'waiting', waitsFor: 'nodes' });
  expect(fleet.progress()?.bytesLeft).toBeCloseTo(share, -2);
  fleet.rest();
  for (const bytes of Object.values(fleet.stored())) expect(bytes / share).toBeCloseTo(1, 1);
  expect(fleet.tally).toEqual({ bytes: fleet.stored().d, returns: 0, fewestCopies: 3 });
  const entries = fleet.seen.entries.length;
  fleet.run(600);
  expect(fleet.seen.entries).toHaveLength(entries);
  expect(fleet.progress()).toEqual({
    state: 'balanced',
    waitsFor: null,
    bytesLeft: 0,
    etaMs: null,
  });
});

test('moves keep to the repair budget, and the estimate follows their pace', () => {
  const pins = pinsOn(['a', 'b', 'c'], 300);
  const fleet = startFleet(four, pins);
  fleet.settings.bytesPerSecond = 20_000;
  fleet.run(135);
  expect(fleet.tally.bytes).toBeLessThan(20_000 * 120);
  const { state, bytesLeft = 0, etaMs } = fleet.progress() ?? {};
  expect(state).toBe('moving');
  expect(bytesLeft / ((3 / 4) * total(pins) - fleet.tally.bytes)).toBeCloseTo(1, 0);
  expect(Number(etaMs) / (bytesLeft / 20)).toBeCloseTo(1, 0);
});

test.each([
  ['the setting is off', { state: 'off' }, ({ settings }, is) => (settings.rebalance = !is)],
  ['the cluster is paused', { waitsFor: 'pause' }, ({ own }, is) => (own.paused = is)],
  ['members update', { waitsFor: 'update' }, ({ settings }, is) => (settings.isUpdating = is)],
] as [string, object, (fleet: ReturnType<typeof startFleet>, is: boolean) => unknown][])(
  'nothing moves while %s',
  (_, shown, set) => {
    const fleet = startFleet(four, pinsOn(['a', 'b', 'c'], 40));
    set(fleet, true);
    fleet.run(60);
    expect(fleet.progress()).toMatchObject(shown);
    expect(fleet.tally.bytes).toBe(0);
    set(fleet, false);
    fleet.run(15);
    expect(fleet.tally.bytes).toBeGreaterThan(0);
  },
);

test('the nodes are not called balanced before their usage has been read', () => {
  const fleet = startFleet(four, pinsOn(['a', 'b', 'c'], 40));
  fleet.settings.rebalance = false;
  fleet.run(60);
  fleet.settings.rebalance = true;
  expect(fleet.progress()).toMatchObject({ state: 'waiting', waitsFor: 'nodes' });
});

test('moves that fail for a moment are tried again, with the same pins', () => {
  const pins = pinsOn(['a', 'b', 'c'], 40, { bytes: 1000 });
  const fleet = startFleet(four, pins);
  fleet.broken.add('d');
  fleet.run(55);
  expect(fleet.progress()).toMatchObject({ state: 'waiting', waitsFor: 'retry' });
  fleet.broken.clear();
  fleet.run(120);
  expect(fleet.stored()).toEqual({ a: 30_000, b: 30_000, c: 30_000, d: 30_000 });
});

test('the others go on without a node whose moves keep failing', () => {
  const pins = pinsOn(['a', 'b'], 300);
  const fleet = startFleet(four, pins);
  fleet.broken.add('d');
  fleet.run(300);
  expect(Number(fleet.stored().c) / total(pins)).toBeGreaterThan(0.55);
  expect(fleet.progress()).toMatchObject({ state: 'waiting', waitsFor: 'retry' });
});

test('no move begins while a repair is being fetched', () => {
  const short = pinRecord('short', ['a'], { min: 2, max: 2 });
  const fleet = startFleet(four, [...pinsOn(['a', 'b', 'c'], 40), short]);
  fleet.slow.add('short');
  fleet.run(60);
  expect(fleet.progress()).toMatchObject({ state: 'waiting', waitsFor: 'repairs' });
  expect(fleet.tally.bytes).toBe(short.bytes);
});

test('a node that joins a zone shares with that zone alone', () => {
  const pins = pinsOn(['a', 'b', 'c'], 200);
  const fleet = startFleet(four, pins, { zones: { a: 'x', b: 'y', c: 'z', d: 'x' } });
  fleet.rest();
  const { a = 0, b, c, d = 0 } = fleet.stored();
  expect([b, c, a + d]).toEqual([total(pins), total(pins), total(pins)]);
  expect(Math.abs(a - d) / total(pins)).toBeLessThan(0.1);
  expect(fleet.tally.bytes).toBe(d);
});

test.each([
  ['every node has every pin', { a: gigabyte, b: 9 * gigabyte }, pinsOn(['a', 'b'], 50)],
  ['the rules allow no other node', four, pinsOn(['a', 'b'], 50, { on: ['a', 'b'] })],
  ['a few small pins are not worth it', four, pinsOn(['a', 'b', 'c'], 3)],
])('uneven nodes count as balanced if %s', (_, capacities, pins) => {
  const fleet = startFleet(capacities, pins);
  fleet.run(60);
  expect(fleet.progress()?.state).toBe('balanced');
  expect(fleet.seen.entries).toEqual([]);
});

test.each([
  [10_000, 'balanced'],
  [1_000_000, 'moving'],
])('beside an empty node, 300 pins of %d bytes are %s', (bytes, state) => {
  const disks = { a: 100 * gigabyte, b: 100 * gigabyte, c: 100 * gigabyte };
  const fleet = startFleet(disks, pinsOn(['a', 'b'], 300, { bytes }), { limits: {} });
  fleet.settings.bytesPerSecond = 100_000;
  fleet.run(60);
  expect(fleet.progress()?.state).toBe(state);
});

test('copies that share nearly all their blocks stay, since a move would free nothing', () => {
  const fleet = startFleet(four, pinsOn(['a', 'b', 'c'], 50), { ownShare: 0 });
  fleet.rest();
  expect(fleet.tally.bytes).toBe(0);
});

test.each([
  ['stay where one large pin makes the difference', 100e6, gigabyte, false],
  ['move where they make most of it', 1e6, gigabyte, true],
  ['move off a node that is nearly full', 100e6, 104e6, true],
])('thousands of small copies %s', (_, largeBytes, capacity, moves) => {
  const pins = Array.from({ length: 2100 }, (_, i) =>
    pinRecord(cidAt(i), ['a'], { min: 1, max: 1, bytes: i === 0 ? largeBytes : 1000 }),
  );
  const fleet = startFleet({ a: capacity, b: capacity }, pins);
  fleet.run(60);
  expect(Number(fleet.stored().b) % largeBytes > 0).toBe(moves);
});

test('a nearly full node gives copies away, and takes no new ones', () => {
  const pins = pinsOn(['a', 'b'], 100);
  const fleet = startFleet({ ...four, a: 1.02 * total(pins) }, pins);
  fleet.run(5);
  fleet.catalog.put(pinRecord('new', [], { min: 2, max: 4 }));
  fleet.run(5);
  expect(fleet.catalog.get('new').allocation.peers.toSorted()).toEqual(['b', 'c', 'd']);
  fleet.rest();
  expect(fleet.stored().a).toBeLessThan(0.05 * total(pins));
});

test('nothing moves during an adoption, until every node has taken over its kubo pins', () => {
  const fleet = startFleet(four, pinsOn(['a', 'b', 'c'], 40));
  const peers = [{ node: 'a' }, { node: 'b' }, { node: 'forgotten' }, { node: null }];
  const handOver = (node: string, stateVersion: number, isDone: boolean) =>
    fleet.rows.set(adoptionProgress.at(node).key, { value: { stateVersion, isDone }, version: 1 });
  function expectWaiting(): void {
    fleet.run(60);
    expect(fleet.progress()).toMatchObject({ state: 'waiting', waitsFor: 'adoption' });
    expect(fleet.tally.bytes).toBe(0);
  }
  fleet.rows.set(adoptionState.at().key, { value: { peers, isFinishing: false }, version: 7 });
  expectWaiting();
  fleet.rows.set(adoptionState.at().key, { value: { peers, isFinishing: true }, version: 8 });
  handOver('a', 8, true);
  handOver('b', 3, true);
  expectWaiting();
  handOver('b', 8, false);
  expectWaiting();
  handOver('b', 8, true);
  fleet.run(15);
  expect(fleet.tally.bytes).toBeGreaterThan(0);
});

test('pins that were taken over stay where they are until the operator asks', () => {
  const fleet = startFleet(four, pinsOn(['a', 'b', 'c'], 40));
  const settings = (values: object) =>
    fleet.rows.set(monitoringRowOf('settings').key, { value: { values }, version: 2 });
  fleet.rows.set(takeOver.at().key, { value: {}, version: 1 });
  settings({ 'replication.min': 1 });
  fleet.run(120);
  expect(fleet.progress()).toMatchObject({ state: 'waiting', waitsFor: 'operator' });
  expect(fleet.tally.bytes).toBe(0);
  settings({ 'replication.rebalance': true });
  fleet.run(15);
  expect(fleet.tally.bytes).toBeGreaterThan(0);
});

test('an adoption that begins during a pass ends it', () => {
  const fleet = startFleet(four, pinsOn(['a', 'b', 'c'], 1000));
  fleet.settings.bytesPerSecond = 20_000;
  fleet.run(60);
  expect(fleet.progress()).toMatchObject({ state: 'moving' });
  fleet.rows.set(adoptionState.at().key, { value: { peers: [], isFinishing: false }, version: 7 });
  fleet.run(120);
  expect(fleet.progress()).toMatchObject({ state: 'waiting', waitsFor: 'adoption' });
});

test("a user's pin moves even if it is named like an upload", () => {
  const likeUpload = { name: 'unpinned upload', expiresAtMs: 2 ** 48, kind: 'user' } as const;
  const fleet = startFleet(four, pinsOn(['a', 'b', 'c'], 300, likeUpload));
  fleet.run(300);
  expect(fleet.tally.bytes).toBeGreaterThan(0);
});

test('the parts of an upload stay where they are', () => {
  const parts = pinsOn(['a', 'b', 'c'], 300, { name: 'unpinned upload', expiresAtMs: 2 ** 48 });
  const fleet = startFleet(four, parts);
  fleet.run(300);
  expect(fleet.tally.bytes).toBe(0);
});

test.each([
  ['until a minute after it', 100, 150],
  ['for at most ten minutes', Infinity, 600],
])('moves wait for a burst of writes %s', (_, writingSeconds, waitingSeconds) => {
  const large = { a: 1e12, b: 1e12, c: 1e12, d: 1e12 };
  const fleet = startFleet(large, pinsOn(['a', 'b', 'c'], 300, { bytes: 1e8 }));
  for (let second = 0; second < waitingSeconds + 30; second++) {
    if (second < writingSeconds) for (const disk of fleet.disks) disk.stored += 5e6;
    fleet.run(1);
    if (second !== waitingSeconds) continue;
    expect([fleet.tally.bytes, fleet.progress()?.waitsFor]).toEqual([0, 'writes']);
  }
  expect(fleet.tally.bytes).toBeGreaterThan(0);
});

test('a node that becomes nearly full ends the wait for a burst of writes', () => {
  const capacities = { a: 32e9, b: 1e12, c: 1e12, d: 1e12 };
  const fleet = startFleet(capacities, pinsOn(['a', 'b', 'c'], 300, { bytes: 1e8 }));
  function write(seconds: number): void {
    for (let second = 0; second < seconds; second++) {
      for (const disk of fleet.disks) disk.stored += 5e6;
      fleet.run(1);
    }
  }
  // Node a begins with 30 GB, and is 95% full after 80 s.
  write(75);
  expect([fleet.tally.bytes, fleet.progress()?.waitsFor]).toEqual([0, 'writes']);
  write(20);
  expect(fleet.tally.bytes).toBeGreaterThan(0);
});
