import { expect, test } from 'vitest';
import { batchesOf, bytesOfJobs } from '#cluster/log/log-writer.ts';
import { entries, hardState, job } from './log-fixture.ts';

const max = 2000;
const shape = (batches: ReturnType<typeof batchesOf>) =>
  batches.map((batch) => batch.map(({ append }) => append.map(({ index }) => index)));

test('a batch holds no more than its maximum, and everything once in order', () => {
  const all = entries(1, 30, { bytes: 300 });
  const jobs = [
    job({ append: all.slice(0, 2), hardState: hardState(1) }),
    job({ append: all.slice(2, 20), hardState: hardState(2) }),
    job({ append: all.slice(20) }),
  ];
  const batches = batchesOf(jobs, max);
  for (const batch of batches) expect(bytesOfJobs(batch)).toBeLessThanOrEqual(max);
  expect(batches.flat().flatMap(({ append }) => append)).toEqual(all);
  const states = batches.flat().flatMap((part) => (part.hardState ? [part.hardState.term] : []));
  expect(states).toEqual([1, 2]);
});

test('an entry above the maximum is a batch of its own; what fits stays together', () => {
  const [small, large, last] = [entries(1, 2), entries(3, 3, { bytes: 5000 }), entries(4, 4)];
  const jobs = [job({ append: small }), job({ append: [...large, ...last] }), job({})];
  expect(shape(batchesOf(jobs, max))).toEqual([[[1, 2]], [[3]], [[4], []]]);
});

test('a job that drops entries goes whole', () => {
  const much = entries(5, 20, { bytes: 900 });
  const jobs = [job({ append: entries(1, 1) }), job({ cutBackTo: 4, append: much }), job({})];
  expect(shape(batchesOf(jobs, max))).toEqual([[[1]], [much.map(({ index }) => index)], [[]]]);
});
