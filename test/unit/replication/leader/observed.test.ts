import { describe, expect, test } from 'vitest';
import type { Report } from '#base/wire/cluster/node-message.ts';
import type { PinStatus } from '#content/api.ts';
import { createObserved } from '#replication/leader/observed.ts';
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

const claim = { type: 'listing' } as const;

/** The state that one node's reports make. A report lasts for 50 ms. */
function observe() {
  const observed = createObserved();
  return {
    accept: (sent: Report, nowMs = 0) =>
      observed.accept('a', sent, { claim, nowMs, lastsMs: 50, appliedIndex: 1 }),
    node: () => observed.node('a'),
    copy: (cid: string) => observed.node('a')?.listed.get(cid) ?? null,
    prove: (cid: string) =>
      observed.beginRehash('a', cid).pass({ type: 'passed', untilMs: 1e9, version: 1 }),
  };
}

test('a first report that is not full is not taken', () => {
  const { accept, node } = observe();
  expect([accept(report(4, [pinStatus('x')])), node()]).toEqual([null, null]);
});

test('a report after a gap in the sequence, or a late one, changes nothing', () => {
  const { accept, copy } = observe();
  accept(report(2, [pinStatus('x')], { full: true }));
  expect(accept(report(4, [], { gone: ['x'] }))).toBeNull();
  expect(accept(report(1, [], { full: true }))).toBeNull();
  expect(copy('x')).not.toBeNull();
  expect(accept(report(3, [], { gone: ['x'] }))).toEqual(['x']);
  expect(copy('x')).toBeNull();
});

test('a node is complete only after the last part of its full report', () => {
  const { accept, node } = observe();
  accept(report(1, [pinStatus('x')], { full: true, more: true }));
  expect(node()?.isComplete).toBe(false);
  accept(report(2, [pinStatus('y')]));
  expect([node()?.isComplete, node()?.listed.size]).toEqual([true, 2]);
});

test('a proof holds while the copy stays pinned, and ends when it is fetched again', () => {
  const { accept, node, prove } = observe();
  accept(report(1, [pinStatus('x')], { full: true }));
  prove('x');
  accept(report(2, [pinStatus('x')]));
  expect(node()?.checks.has('x')).toBe(true);
  accept(report(3, [pinStatus('x', 'fetching')]));
  accept(report(4, [pinStatus('x')]));
  expect(node()?.checks.has('x')).toBe(false);
});

describe('a copy that fails', () => {
  const second = 1000;

  /** What is heard of it, every 300 s; answers since when it counts as such. */
  function hear(...heard: [PinStatus['state'], bytesDone: number][]) {
    const { accept, copy } = observe();
    heard.forEach(([state, bytesDone], i) => {
      const pins = [{ ...pinStatus('x', state), bytesDone }];
      accept(report(i + 1, pins, { full: i === 0 }), i * 300 * second);
    });
    return copy('x');
  }

  test('counts as failing since its first try, whatever the tries between', () => {
    const copy = hear(['failed', 5], ['fetching', 0], ['failed', 5]);
    expect(copy).toMatchObject({ status: { state: 'failed' }, sinceMs: 0 });
  });

  test('has found no source since its first try, though a part of it is here', () => {
    const copy = hear(['unavailable', 5], ['fetching', 0], ['unavailable', 5]);
    expect(copy).toMatchObject({ status: { state: 'unavailable' }, sinceMs: 0 });
    expect(hear(['unavailable', 5], ['unavailable', 6])?.sinceMs).toBe(300 * second);
  });

  test('does not count as failing while it makes progress', () => {
    const slow = hear(['failed', 5], ['fetching', 7], ['failed', 7], ['queued', 7], ['failed', 6]);
    expect(slow?.sinceMs).toBe(600 * second);
    expect(hear(['failed', 5], ['failed', 6])?.sinceMs).toBe(300 * second);
  });

  test('starts its failure time anew once it was whole, or had no source', () => {
    for (const state of ['pinned', 'unavailable'] as const)
      expect(hear(['failed', 5], [state, 5], ['failed', 5])?.sinceMs).toBe(600 * second);
  });
});

test('a restarted node has no proofs, and what it lost is gone', () => {
  const { accept, node, copy, prove } = observe();
  accept(report(1, [pinStatus('x'), pinStatus('y')], { full: true }));
  prove('x');
  accept(report(1, [pinStatus('x')], { full: true, incarnation: 2 }));
  expect([node()?.checks.size, copy('y')]).toEqual([0, null]);
});

test('a repeated full report removes what it left out only with its last part', () => {
  const { accept, node, copy } = observe();
  const pins = ['x', 'y', 'z'].map((cid) => pinStatus(cid));
  accept(report(1, pins, { full: true }));
  expect(accept(report(3, [pinStatus('x')], { full: true, more: true }))).toEqual([]);
  expect([node()?.isComplete, node()?.listed.size]).toEqual([true, 3]);
  expect(accept(report(4, [pinStatus('y')]))).toEqual(['z']);
  expect(copy('z')).toBeNull();
});

test('a node is steady since it was silent for longer than a report lasts, or restarted', () => {
  const { accept, node } = observe();
  accept(report(1, [], { full: true }), 10);
  accept(report(2, []), 60);
  expect(node()?.steadySinceMs).toBe(10);
  accept(report(3, []), 111);
  expect(node()?.steadySinceMs).toBe(111);
  accept(report(1, [], { full: true, incarnation: 2 }), 120);
  expect(node()?.steadySinceMs).toBe(120);
});

test('the totals of a node are those of its copies', () => {
  const { accept, node } = observe();
  const status = (cid: string, state: PinStatus['state'], bytesDone: number): PinStatus => {
    return { ...pinStatus(cid, state), bytesDone, bytesTotal: 10 };
  };
  const totals = () => node()?.totals;
  const pins = [status('x', 'queued', 0), status('y', 'fetching', 4), status('z', 'failed', 1)];
  accept(report(1, pins, { full: true }), 0);
  expect(totals()).toEqual({ fetching: 2, failed: 1, bytesQueued: 16 });
  accept(report(2, [status('y', 'fetching', 9), status('z', 'pinned', 10)]), 0);
  expect(totals()).toEqual({ fetching: 2, failed: 0, bytesQueued: 11 });
  accept(report(3, [], { gone: ['x', 'x', 'z'] }), 0);
  expect(totals()).toEqual({ fetching: 1, failed: 0, bytesQueued: 1 });
  accept(report(4, [], { full: true }), 0);
  expect(totals()).toEqual({ fetching: 0, failed: 0, bytesQueued: 0 });
});
