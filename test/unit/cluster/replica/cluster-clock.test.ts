/** No single wrong clock ends a pin early, and the leader tells that its own is wrong. */
import { expect, test } from 'vitest';
import { clusterWallMs, createClusterClock, entryWallMs } from '#cluster/replica/cluster-clock.ts';
import { createDirectory } from '#cluster/replica/peer-directory.ts';

const trueMs = Date.parse('2026-01-01T00:00:00Z');
const hourMs = 3_600_000;

/** `ahead`: of every voter's clock, this node's first; null: it was not heard yet. */
function setUp(ahead: readonly (number | null)[]) {
  const time = { monoMs: 5000 };
  const told: Record<string, unknown>[] = [];
  const voters = ahead.map((_, i) => `p${i}`);
  const directory = createDirectory('p0', () => {
    throw new Error('not asked');
  });
  directory.setConfiguration({ members: [], voters, outgoing: null });
  ahead.forEach((ms, i) => {
    if (i > 0 && ms !== null) directory.wallTime(`p${i}`, trueMs + ms, time.monoMs);
  });
  const clock = {
    now: () => ({ ...time, skippedMs: 0 }),
    wallMs: () => trueMs + time.monoMs - 5000 + (ahead[0] ?? 0),
  };
  const event = (type: string, data: Record<string, unknown>) => told.push({ type, ...data });
  const wallMs = createClusterClock({ clock, directory, event });
  const aheadOf = (ms: number): number => ms - trueMs - (time.monoMs - 5000);
  return {
    time,
    told,
    aheadMs: () => aheadOf(wallMs()),
    clusterAheadMs: () => aheadOf(clusterWallMs(clock, directory)),
    entryAheadMs: () => aheadOf(entryWallMs(clock, directory)),
  };
}

test.each([
  ['a cluster of one has only its own clock', [hourMs], hourMs],
  ['a leader that is ahead', [hourMs, 0, 0], 0],
  ['a leader that is ahead of its only fellow', [hourMs, 0], 0],
  ['a leader that is behind', [-hourMs, 0, 0], -hourMs],
  ['a fellow that is ahead', [0, hourMs, 0], 0],
  ['a fellow that was not heard', [hourMs, 0, null], 0],
  ['nobody was heard', [0, null, null], Number.NEGATIVE_INFINITY],
])('%s', (_, ahead, expected) => {
  const { time, aheadMs } = setUp(ahead);
  expect(aheadMs()).toBe(expected);
  time.monoMs += 2 * hourMs;
  expect(aheadMs()).toBe(expected);
});

test('a leader whose clock stays wrong says so once', () => {
  const wrong = setUp([hourMs, 0, 0]);
  wrong.aheadMs();
  expect(wrong.told).toEqual([]);
  for (let i = 0; i < 3; i++) {
    wrong.time.monoMs += 60_000;
    wrong.aheadMs();
  }
  expect(wrong.told).toMatchObject([{ type: 'clocks-apart', aheadMs: hourMs }]);
});

test.each([
  ['a machine that slept for three days', [-72 * hourMs, 0, 0], 0],
  ['one of two voters, as the other may be right', [-72 * hourMs, 0], 0],
  ['one that never heard a third voter', [-72 * hourMs, 0, null], 0],
  ['one that is ahead, whose pins end late', [hourMs, 0, 0], hourMs],
  ['a cluster of one', [-hourMs], -hourMs],
])('a pin that is to end in some hours, asked of %s', (_, ahead, expected) => {
  const { time, clusterAheadMs } = setUp(ahead);
  expect(clusterAheadMs()).toBe(expected);
  time.monoMs += 2 * hourMs;
  expect(clusterAheadMs()).toBe(expected);
});

test.each([
  ['a clock that is ahead', [hourMs, 0, 0], 0],
  ['one of two that is ahead', [hourMs, 0], 0],
  ['a clock that is behind', [-hourMs, 0, 0], 0],
  ['a clock that is alone so far', [hourMs, null, null], hourMs],
])('whether a pin is over is judged with %s', (_, ahead, expected) => {
  expect(setUp(ahead).entryAheadMs()).toBe(expected);
});

test('a machine that has just started waits for the clocks of most voters', () => {
  const unheard = expect.objectContaining({ code: 'unavailable' });
  for (const ahead of [[-72 * hourMs, null, null], [0, null], []])
    expect(setUp(ahead).clusterAheadMs).toThrow(unheard);
});
