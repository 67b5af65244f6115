import { describe, expect, test } from 'vitest';
import type { PinStatus } from '../../../../src/content/api.ts';
import { createObserved } from '../../../../src/replication/leader/observed.ts';
import type { Report } from '../../../../src/wire/node-message.ts';
import { pinStatus } from '../fake-engine.ts';

function report(seq: number, pins: PinStatus[], change: Partial<Report> = {}): Report {
  return {
    epoch: '0'.repeat(32),
    incarnation: 1,
    seq,
    full: false,
    more: false,
    pins: pins.map((pin) => ({ ...pin })),
    gone: [],
    usage: { bytesStored: 1, bytesFree: 1, blocks: 1 },
    holdsContent: true,
    ...change,
  };
}

test('a first report that is not full is asked for again', () => {
  const observed = createObserved();
  expect(observed.accept('a', report(4, [pinStatus('x')]), 0).resend).toBe(true);
  expect(observed.node('a')).toBeNull();
});

test('a gap in the sequence is asked for again, and changes nothing', () => {
  const observed = createObserved();
  observed.accept('a', report(1, [pinStatus('x')], { full: true }), 0);
  expect(observed.accept('a', report(3, [], { gone: ['x'] }), 1).resend).toBe(true);
  expect(observed.copy('x', 'a')).not.toBeNull();
  expect(observed.accept('a', report(2, [], { gone: ['x'] }), 2)).toEqual({
    resend: false,
    changed: ['x'],
  });
  expect(observed.copy('x', 'a')).toBeNull();
});

test('a node is complete only after the last part of its full report', () => {
  const observed = createObserved();
  observed.accept('a', report(1, [pinStatus('x')], { full: true, more: true }), 0);
  expect(observed.node('a')?.complete).toBe(false);
  observed.accept('a', report(2, [pinStatus('y')]), 0);
  expect(observed.node('a')?.complete).toBe(true);
  expect(observed.copiesOf('x').map(({ peer }) => peer)).toEqual(['a']);
});

test('a proof holds while the copy stays pinned, and ends when it was fetched anew', () => {
  const observed = createObserved();
  observed.accept('a', report(1, [pinStatus('x')], { full: true }), 0);
  const copy = observed.copy('x', 'a');
  if (copy !== null) copy.verifiedTerm = 3;
  observed.accept('a', report(2, [pinStatus('x')]), 10);
  expect(observed.copy('x', 'a')?.verifiedTerm).toBe(3);
  observed.accept('a', report(3, [pinStatus('x', 'fetching')]), 20);
  observed.accept('a', report(4, [pinStatus('x')]), 30);
  expect(observed.copy('x', 'a')).toMatchObject({ verifiedTerm: null, stateSinceMs: 30 });
});

describe('a copy that fails', () => {
  const second = 1000;

  /** What is heard of it, every 300 s; answers since when it counts as such. */
  function hear(...heard: [PinStatus['state'], bytesDone: number][]) {
    const observed = createObserved();
    heard.forEach(([state, bytesDone], i) => {
      const pins = [{ ...pinStatus('x', state), bytesDone }];
      observed.accept('a', report(i + 1, pins, { full: i === 0 }), i * 300 * second);
    });
    return observed.copy('x', 'a');
  }

  test('has failed since its first try, whatever the tries between', () => {
    const copy = hear(['failed', 5], ['fetching', 0], ['failed', 5]);
    expect(copy).toMatchObject({ status: { state: 'failed' }, stateSinceMs: 0 });
  });

  test('has found no source since its first try, though a part of it is here', () => {
    const copy = hear(['unavailable', 5], ['fetching', 0], ['unavailable', 5]);
    expect(copy).toMatchObject({ status: { state: 'unavailable' }, stateSinceMs: 0 });
    expect(hear(['unavailable', 5], ['unavailable', 6])?.stateSinceMs).toBe(300 * second);
  });

  test('has not while it gets on', () => {
    const slow = hear(['failed', 5], ['fetching', 7], ['failed', 7], ['queued', 7], ['failed', 6]);
    expect(slow?.stateSinceMs).toBe(600 * second);
    expect(hear(['failed', 5], ['failed', 6])?.stateSinceMs).toBe(300 * second);
  });

  test('is forgiven once it was whole, or was to be had nowhere', () => {
    for (const state of ['pinned', 'unavailable'] as const)
      expect(hear(['failed', 5], [state, 5], ['failed', 5])?.stateSinceMs).toBe(600 * second);
  });
});

test('a restarted node proves everything anew, and what it lost is gone', () => {
  const observed = createObserved();
  observed.accept('a', report(1, [pinStatus('x'), pinStatus('y')], { full: true }), 0);
  const copy = observed.copy('x', 'a');
  if (copy !== null) copy.verifiedTerm = 3;
  observed.accept('a', report(1, [pinStatus('x')], { full: true, incarnation: 2 }), 50);
  expect(observed.copy('x', 'a')?.verifiedTerm).toBeNull();
  expect(observed.copy('y', 'a')).toBeNull();
});

test('a full report that is repeated in parts takes no proof away, and ends what it left out', () => {
  const observed = createObserved();
  const pins = ['x', 'y', 'z'].map((cid) => pinStatus(cid));
  observed.accept('a', report(1, pins, { full: true }), 0);
  for (const copy of observed.node('a')?.pins.values() ?? []) copy.verifiedTerm = 3;
  const first = report(3, [pinStatus('x')], { full: true, more: true });
  expect(observed.accept('a', first, 10)).toEqual({ resend: false, changed: [] });
  expect(observed.node('a')).toMatchObject({ complete: true });
  expect(observed.copy('z', 'a')).toMatchObject({ verifiedTerm: 3 });
  expect(observed.accept('a', report(4, [pinStatus('y')]), 20).changed).toEqual(['z']);
  expect(observed.copy('y', 'a')).toMatchObject({ verifiedTerm: 3 });
  expect(observed.copy('z', 'a')).toBeNull();
});

test('a node is steady since it was silent for longer than its word lasts, or restarted', () => {
  const observed = createObserved(() => 50);
  const steadySinceMs = () => observed.node('a')?.steadySinceMs;
  observed.accept('a', report(1, [], { full: true }), 10);
  observed.accept('a', report(2, []), 60);
  expect(steadySinceMs()).toBe(10);
  observed.accept('a', report(3, []), 111);
  expect(steadySinceMs()).toBe(111);
  observed.accept('a', report(1, [], { full: true, incarnation: 2 }), 120);
  expect(steadySinceMs()).toBe(120);
});

test('the totals of a node are those of its copies', () => {
  const observed = createObserved();
  const status = (cid: string, state: PinStatus['state'], bytesDone: number): PinStatus => {
    return { ...pinStatus(cid, state), bytesDone, bytesTotal: 10 };
  };
  const totals = () => observed.node('a')?.totals;
  const pins = [status('x', 'queued', 0), status('y', 'fetching', 4), status('z', 'failed', 1)];
  observed.accept('a', report(1, pins, { full: true }), 0);
  expect(totals()).toEqual({ fetching: 2, failed: 1, bytesQueued: 16 });
  observed.accept('a', report(2, [status('y', 'fetching', 9), status('z', 'pinned', 10)]), 0);
  expect(totals()).toEqual({ fetching: 2, failed: 0, bytesQueued: 11 });
  observed.accept('a', report(3, [], { gone: ['x', 'x', 'z'] }), 0);
  expect(totals()).toEqual({ fetching: 1, failed: 0, bytesQueued: 1 });
  observed.accept('a', report(4, [], { full: true }), 0);
  expect(totals()).toEqual({ fetching: 0, failed: 0, bytesQueued: 0 });
});
