import { expect, test } from 'vitest';
import { openHistory } from '#fleet/monitoring/history/database.ts';
import { journalLine, readJournal } from '#fleet/monitoring/history/journal.ts';
import { dayMs, endMs, simulateYear } from './year.ts';

const hourMs = 3_600_000;

/** Dense enough to fill every slot that is kept at the end. */
const apartMs = (ageMs: number): number => {
  if (ageMs > 91 * dayMs) return dayMs;
  return ageMs > 8 * dayMs ? hourMs : ageMs > 7 * hourMs ? 300_000 : 10_000;
};

test('a step has the mean of a score and the maximum of a count', () => {
  const history = openHistory(':memory:', 1e6);
  const sample = (second: number, health_score: number, term: number) => {
    return { atMs: endMs + second * 1000, nodes: { '': { health_score, term }, b: { term } } };
  };
  history.add([sample(1, 100, 1), sample(11, 50, 2), sample(125, 70, 2)], endMs + 130_000);
  const asked = { node: null, fromMs: endMs - dayMs, toMs: endMs + dayMs, stepMs: 60_000 };
  const values = (change: object) => history.points({ ...asked, metric: 'term', ...change });
  expect(values({ metric: 'health_score' })).toEqual([
    [endMs, 75],
    [endMs + 120_000, 70],
  ]);
  expect(values({ toMs: endMs + 60_000 })).toEqual([[endMs, 2]]);
  expect(values({ fromMs: endMs + 121_000 })).toEqual([[endMs + 121_000, 2]]);
  expect([values({ node: 'b', metric: 'pins' }), values({ node: 'c' })]).toEqual([[], null]);
});

test('a year leaves 90 days without a gap, finer towards the end', () => {
  const nodes = () => ({ '': { health_score: 80 } });
  const { history, daysOf } = simulateYear({ bytesMax: 64e6, nodes, apartMs, batch: 500 });
  expect(daysOf(null)).toBe(90);
  const all = { metric: 'health_score', node: null, fromMs: 0, toMs: endMs, stepMs: 10_000 };
  const times = (history.points(all) ?? []).map(([atMs]) => atMs);
  const gaps = times.slice(1).map((atMs, i) => atMs - (times[i] ?? 0));
  expect([...Map.groupBy(gaps, (ms) => ms)].map(([ms, { length }]) => [ms, length])).toEqual([
    [hourMs, 83 * 24],
    [300_000, (7 * 24 - 6) * 12],
    [10_000, 6 * 360],
  ]);
});

test("a year stays under the cap, at the cost of other members' history", () => {
  const figures = { health_score: 80.5 };
  const nodes = () => ({ '': figures, a: figures, b: figures, c: figures, d: figures });
  const year = simulateYear({ bytesMax: 500_000, nodes, apartMs, batch: 500 });
  expect(year.peakBytes).toBeLessThanOrEqual(500_000);
  expect(year.daysOf(null)).toBe(90);
  expect(year.daysOf('a')).toBeGreaterThan(0);
  expect(year.daysOf('a')).toBeLessThan(90);
});

test('a damaged line of the journal costs only itself', () => {
  const good = { atMs: 5, nodes: { '': { pins: 1 } } };
  const line = journalLine(good);
  const bad = [line.slice(0, 20), '\n\0\0\0', '\nnull', '\n{"atMs":1,"nodes":{"":{"pins":"x"}}}'];
  expect(readJournal(bad.map((text) => `${text}${line}`).join(''))).toEqual(bad.map(() => good));
});
