/** The rules of locks on a real catalog. The simulator runs them under faults. */
import { expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import { lockRows, locksMax } from '#base/wire/fleet/lock.ts';
import { queries } from '#cluster/catalog/queries.ts';
import {
  fenceOf,
  freeSlots,
  type LockWish,
  planGrant,
  planRelease,
  planRenewal,
  planRepeat,
} from '#fleet/locks/rules/changes.ts';
import { createTakeOverWatch } from '#fleet/locks/rules/take-over.ts';
import { createBench } from '../../../cluster/catalog/log-writer.ts';

const wish = { holder: 'a', node: 'm1', sinceMs: 0, ttlMs: 5000, epoch: 2 };

function granted(wanted: LockWish = wish) {
  const bench = createBench();
  const row = () => lockRows.read(queries['index.get'](bench.db, lockRows.at('job')));
  const { index } = bench.run(planGrant('job', wanted, 7).command);
  return { run: bench.run, row, held: () => present(row(), 'the row'), fence: 2e12 + index };
}

test('renewals and repeats of the request keep the fence, and another holder gets nothing', () => {
  const { run, held, fence } = granted();
  run(present(planRenewal(held(), fence, 2), 'a renewal').command);
  run(present(planRepeat(held(), wish), 'a repeat').command);
  expect(fenceOf(held())).toBe(fence);
  expect(planRepeat(held(), { ...wish, holder: 'b' })).toBeNull();
  expect([planRenewal(held(), fence + 1, 2), planRelease(held(), fence + 1, 0)]).toEqual([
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
  const { run, held, fence } = granted({ ...wish, holdEndMs: 9e6 });
  run(present(planRelease(held(), fence, 0), 'a release'));
  expect([planRenewal(held(), fence, 2), planRepeat(held(), wish)]).toEqual([null, null]);
  const watch = createTakeOverWatch(0);
  const counts = [0, 8e6, 9e6].map(
    (ms) => watch.due([held()], { monoMs: ms, reachedWallMs: ms }).length,
  );
  expect(counts).toEqual([0, 0, 1]);
});

test.each([
  ['hold', 9000, 9000],
  ['time to live', 2000, 5500],
])("a dead holder's lock stays for its %s, if that is the longer", (_, holdEndMs, freeMs) => {
  const { run, row, held } = granted({ ...wish, holdEndMs });
  const watch = createTakeOverWatch(0);
  for (let ms = 0; ms <= freeMs; ms += 500) {
    for (const end of watch.due([held()], { monoMs: ms, reachedWallMs: ms })) run(end);
    expect(row() === null, `at ${ms} ms`).toBe(ms === freeMs);
  }
});

test('the log gives a slot to one lock at a time, so stale plans cannot pass the limit', () => {
  const { run, held, fence } = granted();
  const { command } = planGrant('other', wish, 7);
  expect(run(command)).toMatchObject({ ok: false, code: 'conflict' });
  expect(freeSlots([held()])).toHaveLength(locksMax - 1);
  expect(freeSlots([held()])).not.toContain(7);
  run(present(planRelease(held(), fence, 0), 'a release'));
  expect(run(command)).toMatchObject({ ok: true });
});
