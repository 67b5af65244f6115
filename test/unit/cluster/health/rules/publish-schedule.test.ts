/** News of a grade at once, points of a score now and then, the rest rarely; less often in a crowd. */
import { expect, test } from 'vitest';
import {
  createPublishSchedule,
  type Graded,
  type PublishSchedule,
  recordLastsMs,
} from '#cluster/health/rules/publish-schedule.ts';

const healthy: Graded = { score: 90, grade: 'healthy' };
const degraded: Graded = { score: 80, grade: 'degraded' };
const less: Graded = { score: 85, grade: 'healthy' };

/** One that has said `healthy` at 0. */
function spoken(members: number): PublishSchedule {
  const saying = createPublishSchedule(0);
  saying.said(healthy, members, 0);
  return saying;
}

test('the first record is due whatever it holds', () => {
  expect(createPublishSchedule(0).due({ score: null, grade: null }, 5, 0)).toBe('news');
});

test.each([
  [healthy, 5, 9999, null],
  [healthy, 5, 10_000, 'again'],
  [healthy, 100, 199_999, null],
  [healthy, 100, 200_000, 'again'],
  [less, 5, 999, null],
  [less, 5, 1000, 'news'],
  [less, 100, 19_999, null],
  [less, 100, 20_000, 'again'],
  [{ ...healthy, score: 87 }, 5, 9999, null],
  [degraded, 5, 0, 'news'],
  [degraded, 16, 0, 'news'],
  [degraded, 50, 4999, null],
  [degraded, 50, 5000, 'again'],
] as const)('%j among %d members after %d ms: %s', (now, members, atMs, due) => {
  const saying = spoken(members);
  const first = saying.due(now, members, 0);
  expect(atMs === 0 ? first : saying.due(now, members, atMs)).toBe(due);
});

test('in a large cluster a brief change of grade, as in a failover, is not published', () => {
  const saying = spoken(100);
  for (const atMs of [1000, 5000, 10_000]) expect(saying.due(degraded, 100, atMs)).toBe(null);
  expect(saying.due(healthy, 100, 11_000)).toBe(null);
  expect(saying.due(degraded, 100, 12_000)).toBe(null);
});

test('a score that recovers before it was published is not published', () => {
  const saying = spoken(100);
  for (const [now, atMs] of [
    [less, 5000],
    [healthy, 15_000],
    [less, 24_000],
    [less, 43_000],
  ] as const)
    expect(saying.due(now, 100, atMs)).toBe(null);
  expect(saying.due(less, 100, 44_000)).toBe('again');
});

/** Words of an hour by a node whose grade, or only whose score, is another one again and again. */
function wordsOf(members: number, other: Graded): number {
  const saying = spoken(members);
  let tokens = 0;
  for (let atMs = 1000; atMs <= 3_600_000; atMs += 1000) {
    const now = Math.floor(atMs / 30_000) % 2 === 0 ? healthy : other;
    if (saying.due(now, members, atMs) === null) continue;
    saying.said(now, members, atMs);
    tokens += 1;
  }
  return tokens;
}

test.each([
  ['grade', degraded],
  ['score', less],
])('a restless %s is said at most twice as often as one that never changes', (_, other) => {
  for (const members of [5, 25, 100]) {
    const quiet = wordsOf(members, healthy);
    expect(wordsOf(members, other)).toBeLessThanOrEqual(quiet * 2);
    // All together say as much in a large cluster as in a small one.
    expect(quiet * members).toBeCloseTo(360 * 5, -1);
  }
});

test('a change of grade that exceeds the burst is published once the rate allows it', () => {
  const saying = spoken(5);
  for (let i = 0; i < 4; i += 1) saying.said(i % 2 === 0 ? degraded : healthy, 5, i);
  expect(saying.due(degraded, 5, 5)).toBe(null);
  expect(saying.due(degraded, 5, 10_003)).toBe('news');
});

test('a record is valid for three publishing periods, however large the cluster', () => {
  expect([1, 5, 100].map(recordLastsMs)).toEqual([30_000, 30_000, 600_000]);
});

test("a daemon's new state is news, and one that keeps changing leaves a record for the grade", () => {
  const saying = spoken(5);
  const sent = Array.from({ length: 8 }, (_, i) => {
    const now = { ...healthy, daemons: `state ${i}` };
    const due = saying.due(now, 5, i);
    if (due !== null) saying.said(now, 5, i);
    return due;
  });
  expect(sent).toEqual(['news', 'news', 'news', null, null, null, null, null]);
  expect(saying.due(degraded, 5, 10)).toBe('news');
});
