/** The rules of locks on a real catalog. The simulator runs them under faults. */
import { expect, test } from 'vitest';
import { present } from '../../../../src/base/assert.ts';
import { queries } from '../../../../src/catalog/queries.ts';
import {
  fenceOf,
  planGrant,
  planRelease,
  planRenewal,
} from '../../../../src/locks/rules/changes.ts';
import { createTakeOverWatch } from '../../../../src/locks/rules/take-over.ts';
import { lockRows } from '../../../../src/wire/lock.ts';
import { createBench } from '../../catalog/log-writer.ts';

const wish = { holder: 'a', node: 'm1', sinceMs: 0, ttlMs: 5000, epoch: 2 };

function granted() {
  const bench = createBench();
  const row = () => lockRows.read(queries['index.get'](bench.db, lockRows.at('job')));
  const { index } = bench.run(present(planGrant('job', null, wish), 'a grant').command);
  return { run: bench.run, row, held: () => present(row(), 'the row'), fence: 2e12 + index };
}

test('renewals and repeats of the request keep the fence, and another holder gets nothing', () => {
  const { run, held, fence } = granted();
  run(present(planRenewal(held(), fence, 2), 'a renewal').command);
  run(present(planGrant('job', held(), wish), 'a repeat').command);
  expect(fenceOf(held())).toBe(fence);
  expect(planGrant('job', held(), { ...wish, holder: 'b' })).toBeNull();
  expect([planRenewal(held(), fence + 1, 2), planRelease(held(), fence + 1, null)]).toEqual([
    null,
    null,
  ]);
});

test('a later epoch renews no lock, and opens only after the longest time to live', () => {
  const { held, fence } = granted();
  expect(planRenewal(held(), fence, 3)).toBeNull();
  const watch = createTakeOverWatch(1000);
  expect([301_000, 301_500].map(watch.hasOutlastedEpochs)).toEqual([false, true]);
});

test('a take-over loses against a renewal in flight', () => {
  const { run, held, fence } = granted();
  const watch = createTakeOverWatch(0);
  const dueAt = (monoMs: number) => watch.due([held()], { monoMs, reachedWallMs: 0 });
  expect([dueAt(60_000), dueAt(65_499)]).toEqual([[], []]);
  const [removal] = dueAt(65_500);
  run(present(planRenewal(held(), fence, 2), 'a renewal').command);
  expect(run(present(removal, 'a take-over'))).toMatchObject({ ok: false, code: 'conflict' });
});

test('a lock that is kept after its job ends by the wall time, and is not renewed', () => {
  const { run, held, fence } = granted();
  run(present(planRelease(held(), fence, 9e6), 'a release'));
  expect([planRenewal(held(), fence, 2), planGrant('job', held(), wish)]).toEqual([null, null]);
  const watch = createTakeOverWatch(0);
  const counts = [0, 8e6, 9e6].map(
    (ms) => watch.due([held()], { monoMs: ms, reachedWallMs: ms }).length,
  );
  expect(counts).toEqual([0, 0, 1]);
});
