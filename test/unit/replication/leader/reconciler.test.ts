/** The leader's rounds: resting pins cost nothing, the counts are true, and losses are repaired. */
import { describe, expect, test } from 'vitest';
import { pinStatus } from '../fake-engine.ts';
import { pinRecord } from '../pin-catalog.ts';
import { cidAt, graceMs, pairs, startLeader } from './test-leader.ts';

const unallocated = pinRecord('x', [], { bytes: null });

test('a leader that may act allocates', () => {
  const { settle, catalog } = startLeader([unallocated]);
  settle();
  expect(catalog.get('x').allocation.peers).toHaveLength(1);
});

test.each([{ mayAct: false }, { paused: true }])('a leader with %j changes nothing', (state) => {
  const { settle, own, seen } = startLeader([unallocated, pinRecord('y', ['a', 'b'])]);
  Object.assign(own, state);
  settle();
  expect(seen.entries).toEqual([]);
});

test('a pause places only a new pin that is awaited', () => {
  const pins = [pinRecord('x', []), pinRecord('y', []), pinRecord('z', ['a'])];
  const { settle, own, seen, ask } = startLeader(pins);
  own.paused = true;
  settle();
  ask('copies', { cids: ['x', 'z'], awaited: true });
  settle();
  expect(seen.entries).toMatchObject([{ type: 'allocation.set', cid: 'x', isAwaited: true }]);
});

test('a right to act that ends while the leader plans carries nothing out', () => {
  const { settle, own, seen, hold, release } = startLeader([unallocated]);
  hold('query');
  settle();
  own.mayAct = false;
  release();
  expect(seen.entries).toEqual([]);
});

test('a small catalog is not read whole for each change', () => {
  const { settle, seen, catalog, post, pass } = startLeader(pairs(200));
  settle();
  const before = seen.examined;
  for (let at = 0; at < 20; at++) {
    catalog.allocate(cidAt(at), { peers: ['a', 'c'], reason: 'below-min' });
    post({ type: 'applied' });
    pass(250);
  }
  expect(seen.examined - before).toBeGreaterThanOrEqual(200);
  expect(seen.examined - before).toBeLessThan(700);
});

test('an expired pin is removed', () => {
  const { settle, machine } = startLeader([pinRecord('x', ['a'], { expiresAtMs: 8000 })]);
  settle();
  expect(machine.summary()?.pins).toBe(1);
  settle(10_000);
  expect(machine.summary()?.pins).toBe(0);
});

test.each(['stops reporting', 'has never reported', 'stops vouching', 'cannot store it'])(
  'a holder that %s is replaced within the grace time, for an awaited pin only',
  (fault) => {
    const { settle, node, catalog, ask } = startLeader(pairs(2));
    const cids = [cidAt(0), cidAt(1)];
    if (fault !== 'has never reported') settle();
    if (fault === 'cannot store it') node('b').listed = cids.map((cid) => pinStatus(cid, 'failed'));
    else if (fault === 'stops vouching') node('b').through = catalog.appliedIndex();
    else node('b').isSilent = true;
    for (const cid of cids) catalog.allocate(cid, { peers: ['a', 'b'], reason: 'new-pin' });
    for (let passedMs = 0; passedMs < graceMs / 2; passedMs += 1000) {
      ask('copies', { cids: [cidAt(0)], awaited: true });
      settle(1000);
    }
    expect(catalog.get(cidAt(0)).allocation.peers).toContain('c');
    expect(catalog.get(cidAt(1)).allocation.peers).toEqual(['a', 'b']);
  },
);

describe('packs', () => {
  const name = '$bw/pack/source';

  test('do not count as under-replicated', () => {
    const packs = pairs(3).map((pin) => ({ ...pin, cid: `pack-${pin.cid}`, name }));
    const { settle, node } = startLeader([...pairs(3), ...packs]);
    node('a').listed = packs.map(({ cid }) => pinStatus(cid, 'queued'));
    expect(settle()).toEqual({ short: 0, checking: 0 });
  });

  test('are placed without events', () => {
    const pack = pinRecord('pack', [], { name, min: 4, max: 4 });
    const file = pinRecord('x', [], { min: 4, max: 4 });
    const { settle, catalog, events } = startLeader([pack, file]);
    settle();
    expect(catalog.get('pack').allocation.peers).toHaveLength(3);
    const types = events.map(({ type }) => type);
    expect(types).toEqual(expect.arrayContaining(['copies-short', 'plan-allocate']));
    expect(JSON.stringify(events)).not.toContain('pack');
  });
});

describe('the counts', () => {
  test('take 3,000 resting pins as verified without reading them', () => {
    const { settle, seen, machine } = startLeader(pairs(3000));
    expect(settle()).toEqual({ short: 0, checking: 0 });
    expect(machine.summary()?.pins).toBe(3000);
    expect(seen.examined).toBeLessThanOrEqual(500);
  });

  test('follow exceptions, a node that vouches for nothing, and a silent node', () => {
    const { settle, node, machine } = startLeader(pairs(3000));
    node('a').listed = [pinStatus(cidAt(2999), 'queued')];
    expect(settle()).toEqual({ short: 1, checking: 0 });
    node('b').says = 'starting';
    expect(settle()).toEqual({ short: 1, checking: 2999 });
    expect(machine.summary()?.unknown).toMatchObject([{ peerId: 'b', cause: 'starting' }]);
    node('a').listed = [];
    node('b').says = 'vouching';
    expect(settle()).toEqual({ short: 0, checking: 0 });
    node('b').isSilent = true;
    expect(settle(12_000)).toEqual({ short: 3000, checking: 0 });
  });

  test('leave out a new allocation until its node has reported on it', () => {
    const { settle, node, catalog } = startLeader(pairs(300));
    node('c').through = catalog.appliedIndex();
    catalog.allocate(cidAt(299), { peers: ['a', 'c'], reason: 'below-min' });
    expect(settle()).toEqual({ short: 1, checking: 0 });
    node('c').through = null;
    expect(settle()).toEqual({ short: 0, checking: 0 });
  });

  test('leave out the fetches of a node that is gone', () => {
    const { settle, node, machine } = startLeader(pairs(2));
    node('a').listed = [pinStatus(cidAt(0), 'fetching'), pinStatus(cidAt(1), 'failed')];
    settle();
    expect(machine.summary()).toMatchObject({ fetching: 1, failed: 1 });
    node('a').isSilent = true;
    settle(12_000);
    expect(machine.summary()).toMatchObject({ fetching: 0, failed: 0 });
  });

  describe('of pins without a copy', () => {
    const retried = pinStatus('x', 'fetching');
    const rootless = { ...retried, attempts: 0, bytesTotal: null };
    const migrated = { ...pinStatus('x', 'queued'), attempts: 0 };
    const old = { createdAtMs: -60_000 };
    const start = (change = {}) =>
      startLeader([pinRecord('x', ['a', 'b'], { min: 2, max: 2, ...change })]);

    test.each([
      ['every fetch has failed', 1, [pinStatus('x', 'unavailable')], {}],
      ['every fetch is being retried', 1, [retried], {}],
      ['the first fetch still looks for the root', 1, [rootless], old],
      ['that is so for a new pin', undefined, [rootless], { createdAtMs: Infinity }],
      ['the holders hash what they have migrated', undefined, [migrated], old],
      ['the holders have found damage', 1, [{ ...migrated, lastError: 'damaged' }], old],
      ['it was never complete', undefined, [retried], { bytes: null }],
    ])('are right if %s', (_, count, listed, change) => {
      const { settle, node, machine } = start(change);
      for (const peer of ['a', 'b']) node(peer).listed = listed;
      expect(settle().short).toBe(1);
      expect(machine.summary()?.withoutCopy).toBe(count);
    });

    test.each<[string, (leader: ReturnType<typeof start>) => unknown]>([
      ['a holder has it', ({ node }) => Object.assign(node('b'), { listed: [] })],
      ['a holder starts', ({ node }) => Object.assign(node('b'), { listed: [], says: 'starting' })],
      ['another node has it', ({ node }) => Object.assign(node('c'), { listed: [pinStatus('x')] })],
      ['it is removed', ({ catalog }) => catalog.remove('x')],
    ])('drop a pin once %s', (_, change) => {
      const leader = start();
      for (const peer of ['a', 'b']) leader.node(peer).listed = [retried];
      leader.settle();
      expect(leader.machine.summary()?.withoutCopy).toBe(1);
      change(leader);
      leader.settle();
      expect(leader.machine.summary()?.withoutCopy).toBeUndefined();
    });
  });

  test.each(['starting', 'rehashing', 'store-down', 'overflow', 'unstated'] as const)(
    'of a node that vouches for nothing (%s) begins after the grace time',
    (says) => {
      const { settle, node, catalog, machine } = startLeader(pairs(300));
      const copiesOnC = () => catalog.ask('allocations.count', { peer: 'c' });
      node('b').says = says;
      settle(graceMs - 1000);
      expect(copiesOnC()).toEqual({ count: 0 });
      expect(settle(8000)).toEqual({ short: 0, checking: 0 });
      expect(copiesOnC()).toEqual({ count: 300 });
      expect(machine.summary()?.unknown).toMatchObject([{ peerId: 'b', overdue: true }]);
    },
  );

  test('that finds no node leaves the unknown copies counted as missing', () => {
    const { settle, node } = startLeader(pairs(300), { roles: { a: 'master', b: 'master' } });
    node('b').says = 'overflow';
    expect(settle()).toEqual({ short: 0, checking: 300 });
    expect(settle(graceMs)).toEqual({ short: 300, checking: 0 });
  });

  test('replaces a node that stays behind the log', () => {
    const { settle, node, catalog } = startLeader(pairs(1));
    node('b').through = catalog.appliedIndex();
    catalog.allocate(cidAt(0), {});
    settle(graceMs + 25_000);
    expect(catalog.get(cidAt(0)).allocation.peers).toContain('c');
  });

  test('fills a node a window at a time, with many changes in each entry', () => {
    const limits = { window: 400, entryChanges: 25 };
    const { settle, node, catalog, seen } = startLeader(pairs(450), { limits });
    const copiesOnC = () => catalog.ask('allocations.count', { peer: 'c' });
    node('b').isSilent = true;
    node('c').through = catalog.appliedIndex();
    settle(graceMs + 6000);
    expect(copiesOnC()).toEqual({ count: 400 });
    expect(seen.entries.length).toBeLessThan(20);
    node('c').through = null;
    settle();
    expect(copiesOnC()).toEqual({ count: 450 });
  });
});

describe('room', () => {
  const mebibyte = 2 ** 20;
  const zeros = { bytes: 150 * mebibyte, blocks: 200, min: 2, max: 3 };
  const stored = { ...pinStatus('x'), bytesTotal: mebibyte };

  test.each([
    ['the report of the node that added it', [], { listed: [stored] }],
    ['the answer of a node on which it rests', ['a'], { holdings: [stored] }],
  ])('is judged by the stored size of a pin, from %s', (_, peers, source) => {
    const { settle, node, catalog } = startLeader([pinRecord('x', peers, zeros)]);
    for (const peer of ['a', 'b', 'c']) node(peer).bytesFree = 95 * mebibyte;
    Object.assign(node('a'), source);
    settle();
    expect(catalog.get('x').allocation.peers).toHaveLength(3);
  });

  test('that a pin lacks is recorded once, however the free space changes', () => {
    const { settle, node, events } = startLeader([unallocated], { roles: { a: 'master' } });
    node('a').bytesFree = 9;
    settle();
    const count = events.length;
    node('a').bytesFree = 8;
    settle();
    expect(events).toHaveLength(count);
    expect(events.at(-1)).toMatchObject({ data: { first: [{ excluded: [{ code: 'no-room' }] }] } });
  });

  test('that a large cluster lacks makes a small event', () => {
    const peers = Array.from({ length: 500 }, (_, i) => `12D3KooW${String(i).padStart(44, '0')}`);
    const pins = Array.from({ length: 50 }, (_, i) => ({ ...unallocated, cid: cidAt(i) }));
    const roles = Object.fromEntries(peers.map((peer) => [peer, 'master' as const]));
    const { settle, node, events } = startLeader(pins, { roles });
    for (const peer of peers) node(peer).bytesFree = 0;
    settle(1000);
    expect(events.at(-1)?.type).toBe('copies-short');
    expect(JSON.stringify(events.at(-1)).length).toBeLessThan(64 * 1024);
  });
});
