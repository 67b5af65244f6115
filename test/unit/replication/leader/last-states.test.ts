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
    listed() {
      settle(30_000);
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

  test('names a state that a move has left as detached', () => {
    const { listed, moveOn } = setUp();
    moveOn();
    expect(listed()).toEqual({ detached: onC });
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

describe('a stop of the node', () => {
  test('is safe while others have the later state', () => {
    const impact = setUp().impact();
    expect([impact?.held, impact?.soleStates]).toEqual([[], undefined]);
  });

  test('is not safe once they are gone, although the last edit is old', () => {
    const { kill, impact } = setUp();
    kill();
    expect(impact()?.soleStates).toEqual([{ name: 'home', cid: 'old', isDetached: false }]);
  });

  test('is not safe because they have the content of a move', () => {
    const { moveOn, impact, settle } = setUp();
    moveOn();
    settle();
    expect(impact()?.soleStates).toEqual([{ name: 'home', cid: 'old', isDetached: true }]);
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
