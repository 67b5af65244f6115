import { expect, test } from 'vitest';
import { createUnlinkedWatch, cutsAmong } from '#cluster/health/rules/voter-links.ts';

test('a link counts as cut after ten seconds without a break', () => {
  const watch = createUnlinkedWatch();
  expect(watch(['a', 'b'], 0)).toEqual([]);
  expect(watch(['a'], 5000)).toEqual([]);
  expect(watch(['a', 'b'], 10_000)).toEqual(['a']);
  expect(watch([], 11_000)).toEqual([]);
});

test('a report from either side makes one cut, while both nodes run', () => {
  const unlinked: Record<string, string[]> = { a: ['b', 'd'], b: ['a'], c: ['b'], d: ['c'] };
  const cuts = cutsAmong([...'abcd'], (peer) => ({
    state: peer === 'd' ? 'failed' : 'alive',
    record: { unlinked: unlinked[peer] },
  }));
  expect(cuts.map((cut) => cut.join(''))).toEqual(['ab', 'bc']);
});

test('a silent link counts as cut sooner, and still once it is closed', () => {
  const watch = createUnlinkedWatch();
  expect(watch(['a'], 0, () => true)).toEqual([]);
  expect(watch(['a'], 2000, () => false)).toEqual(['a']);
});
