/** What the leader says about the state `old` on `c`. The name's later state is on `a` and `b`. */
import { describe, expect, test } from 'vitest';
import { pinStatus } from '../fake-engine.ts';
import { pinRecord } from '../pin-catalog.ts';
import { startLeader } from './test-leader.ts';

const onBoth = (cid: string) => pinRecord(cid, ['a', 'b'], { min: 2, max: 2 });
const old = { name: 'home', cid: 'old', index: 5 };

/** The name has no `sinceIndex` unless `settings` has one. With `isAfterRemoval`, the fence is up. */
function setUp({ settings = {}, isAfterRemoval = false } = {}) {
  const leader = startLeader([]);
  const { catalog, node, own, settle, ask } = leader;
  if (isAfterRemoval) catalog.edit('home', null);
  const version = catalog.edit('home', onBoth('new'), settings);
  for (const peer of 'ab') node(peer).holdings = [pinStatus('new')];
  // With room, the scripted node would be given the later state, and vouch for it.
  Object.assign(node('c'), { lags: [old], bytesFree: 0 });
  settle(70_000);
  const stranded = () => catalog.ask('names.stranded', {}).map(({ state }) => state);

  /** `c` confirms its states. Once they are pinned, it lists their copies and ends their leases. */
  function strand(states = [old]) {
    const copies = states.map(({ cid }) => pinStatus(cid));
    Object.assign(node('c'), { lags: states, holdings: copies });
    settle(30_000);
    const pinned = new Set(stranded().map(({ cid }) => cid));
    node('c').lags = states.filter(({ cid }) => !pinned.has(cid));
    node('c').listed = copies.filter(({ cid }) => pinned.has(cid));
    settle();
  }

  return {
    ...leader,
    version,
    kill() {
      own.disconnected = ['a', 'b'];
      for (const peer of 'ab') Object.assign(node(peer), { isSilent: true, holdings: null });
    },
    /** Moves the name to content that `a` and `b` have. They have lost its earlier state. */
    moveOn() {
      catalog.move('home', onBoth('moved'));
      for (const peer of 'ab') {
        node(peer).holdings = [pinStatus('moved')];
        node(peer).listed = [pinStatus('new', 'unavailable')];
      }
    },
    impact() {
      const reply = ask('stopImpact', { peer: 'c', waitMs: 0 });
      settle(2000);
      return reply();
    },
    survivors() {
      const reply = ask('survivors', { name: 'home', version, waitMs: 0 });
      leader.pass(100);
      return reply();
    },
    strand,
    stranded,
    listed() {
      strand();
      const { stranded, detached } = leader.machine.summary() ?? {};
      return { stranded, detached };
    },
  };
}

const onC = [{ ...old, node: 'c' }];

describe('the status', () => {
  test('names no state while the later one exists, and then a stranded one', () => {
    const { listed, kill } = setUp();
    expect(listed()).toEqual({});
    kill();
    expect(listed()).toEqual({ stranded: onC });
  });

  test('names a state that a move has left as detached, on a node that has got a copy', () => {
    const { listed, moveOn } = setUp();
    moveOn();
    expect(listed()).toEqual({ detached: [{ ...old, node: 'a' }] });
  });

  test.each([
    ['no state of a removed name', { sinceIndex: 10 }, {}],
    ['a state that may be of a removed name as detached', {}, { detached: onC }],
  ])('names %s', (_, settings, expected) => {
    const { listed, kill } = setUp({ settings, isAfterRemoval: true });
    kill();
    expect(listed()).toEqual(expected);
  });
});

describe('the pin of a stranded state', () => {
  test('is made for each rival, with the copies of the name and a number of its own', () => {
    const { kill, strand, stranded, catalog, version } = setUp();
    strand();
    expect(stranded()).toEqual([]);
    kill();
    strand([old, { ...old, cid: 'rival' }]);
    const common = { index: 5, lostVersion: version, isOwn: true };
    expect(stranded()).toMatchObject(['old', 'rival'].map((cid) => ({ cid, ...common })));
    expect(new Set(stranded().map((state) => state.version)).size).toBe(2);
    expect(catalog.get('old')).toMatchObject({ name: 'home', min: 2, max: 2 });
  });

  test('is not made on the word of an old report', () => {
    const { kill, node, settle, stranded } = setUp();
    kill();
    node('c').holdings = [];
    settle(30_000);
    expect(stranded()).toEqual([]);
  });

  test('ends when min staying holders have re-hashed the later state, and not in a pause', () => {
    const { kill, strand, stranded, node, own, settle } = setUp();
    kill();
    strand();
    const back = { isSilent: false, holdings: [pinStatus('new')] };
    Object.assign(node('a'), back);
    own.disconnected = ['b'];
    settle();
    expect(stranded()).toHaveLength(1);
    Object.assign(node('b'), back, { isDraining: true });
    own.disconnected = [];
    settle();
    expect(stranded()).toHaveLength(1);
    node('b').isDraining = false;
    own.paused = true;
    settle();
    expect(stranded()).toHaveLength(1);
    own.paused = false;
    settle();
    expect(stranded()).toEqual([]);
    for (const peer of 'ab') expect(node(peer).rehashed).toContain('new');
  });

  test('does not end for a damaged copy of the later state', () => {
    const { kill, strand, stranded, node, own, settle } = setUp();
    kill();
    strand();
    for (const peer of 'ab')
      Object.assign(node(peer), { isSilent: false, holdings: [pinStatus('new')] });
    own.disconnected = [];
    node('b').damaged.add('new');
    settle(30_000);
    expect(stranded()).toHaveLength(1);
  });

  type Catalog = ReturnType<typeof setUp>['catalog'];
  test.each<[string, (catalog: Catalog) => unknown]>([
    ['the user removes it', (catalog) => catalog.remove('old')],
    ['the name is removed', (catalog) => catalog.edit('home', null)],
    ['the name moves to it', (catalog) => catalog.move('home', catalog.get('old'))],
    [
      'the name is made again',
      (catalog) => catalog.edit('home', onBoth('next'), { sinceIndex: catalog.edit('home', null) }),
    ],
  ])('is no longer held once %s', (_, change) => {
    const { kill, strand, stranded, catalog, settle } = setUp();
    kill();
    strand();
    expect(stranded()).toHaveLength(1);
    change(catalog);
    settle();
    expect(stranded()).toEqual([]);
  });

  test('still answers a rollback, once the lease has ended', () => {
    const { kill, strand, survivors } = setUp();
    kill();
    strand();
    expect(survivors()).toEqual({
      state: 'absent',
      states: [{ ...onC[0], isOwn: true, isPinned: true }],
    });
  });

  test('leaves a rollback and a stop undecided until its node has reported on it', () => {
    const { kill, strand, survivors, impact, node, settle, version } = setUp();
    kill();
    node('c').through = version;
    strand();
    node('c').listed = [];
    settle();
    expect(survivors()?.state).toBe('unknown');
    expect(impact()?.soleStates).toMatchObject([{ name: 'home', cid: 'old' }]);
  });
});

describe('a stop of the node', () => {
  test('is safe while others have the later state', () => {
    const impact = setUp().impact();
    expect([impact?.held, impact?.soleStates]).toEqual([[], undefined]);
  });

  test('is not safe once they are gone, although the last edit is old', () => {
    const { kill, impact } = setUp();
    kill();
    expect(impact()?.soleStates).toEqual([{ name: 'home', cid: 'old' }]);
  });

  test('is not safe because they have the content of a move', () => {
    const { moveOn, impact, settle } = setUp();
    moveOn();
    settle();
    expect(impact()?.soleStates).toEqual([{ name: 'home', cid: 'old' }]);
  });

  test('gets no answer just after its return, before it has judged its states', () => {
    const { node, impact, settle } = setUp();
    node('c').isSilent = true;
    settle(10_000);
    Object.assign(node('c'), { isSilent: false, lags: undefined, lagsThrough: 0 });
    settle();
    expect(impact()?.held).toBeNull();
  });

  test('that never judges its states is safe only while no pin lacks copies', () => {
    const { node, impact, settle, kill } = setUp();
    Object.assign(node('c'), { lags: undefined, lagsThrough: 0 });
    settle();
    expect(impact()?.held).toEqual([]);
    kill();
    settle(15_000);
    expect(impact()?.held).toBeNull();
  });
});

describe('the question for survivors', () => {
  test('does not rely on the reports of holders that have just died', () => {
    const { survivors, kill } = setUp();
    expect(survivors()).toEqual({ state: 'held', states: [] });
    kill();
    expect(survivors()).toMatchObject({ state: 'absent', states: [{ ...old, isOwn: true }] });
  });

  test('stays open while holders that seem to run do not answer', () => {
    const { survivors, kill, own } = setUp();
    kill();
    own.disconnected = [];
    expect(survivors()?.state).toBe('unknown');
  });

  test('stays open until a running node has judged its states', () => {
    const { survivors, kill, node, report, version } = setUp();
    kill();
    Object.assign(node('c'), { lags: undefined, lagsThrough: version - 1 });
    report('c');
    expect(survivors()).toEqual({ state: 'unknown', states: [] });
  });

  test('finds the version that a move has left lost, if all members report', () => {
    const { survivors, moveOn, settle } = setUp();
    moveOn();
    settle();
    expect(survivors()).toMatchObject({ state: 'lost', states: [old] });
  });
});

test('an offered state is released on the copies of its successor, and not on those of a move', () => {
  const { node, moveOn, settle, version } = setUp();
  moveOn();
  node('c').lastStates = [{ cid: 'old', name: 'home', version }];
  settle();
  expect(node('c').released).toEqual([]);
  for (const peer of 'ab') Object.assign(node(peer), { holdings: [pinStatus('new')], listed: [] });
  settle();
  expect([node('c').released, node('a').rehashed]).toEqual([['old'], ['new']]);
});
