/** Which short pins count as just added. */
import { expect, test } from 'vitest';
import { createDeviations } from '#replication/leader/under-replicated.ts';

const fresh = { expected: 'placed', found: 'short', isCounted: true, addedAtMs: 9000 } as const;

test.each([
  [{}, 1],
  [{ addedAtMs: 5000 }, 0],
  [{ addedAtMs: 60_000 }, 0],
  [{ addedAtMs: null }, 0],
  [{ expected: 'short' }, 0],
  [{ found: 'placed' }, 0],
  [{ found: 'checking' }, 0],
  [{ isCounted: false }, 0],
] as const)('a new pin with %j', (change, count) => {
  const deviations = createDeviations();
  deviations.note('a', fresh);
  deviations.note('a', { ...fresh, ...change });
  expect(deviations.arriving(10_000)).toBe(count);
});

test('the part of an upload is told apart only while it is new', () => {
  const deviations = createDeviations();
  deviations.note('a', fresh);
  deviations.note('b', { ...fresh, isUpload: true });
  expect([deviations.arriving(10_000), deviations.arrivingUploads()]).toEqual([2, 1]);
  expect([deviations.arriving(20_000), deviations.arrivingUploads()]).toEqual([0, 0]);
});
