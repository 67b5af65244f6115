/** Several adds in one entry. */
import { expect, test } from 'vitest';
import { type Add, type AddsValue, usualResult } from '#base/wire/files/adds-command.ts';
import { queries } from '#cluster/catalog/queries.ts';
import { allocate, cidOf, createBench, pin } from '../log-writer.ts';

const keyed = (key: string, request = '0') => ({ key, requestHash: request.repeat(64) });

const add = (
  n: number,
  idempotency: Add['idempotency'] = null,
  version: number | null = 0,
): Add => ({
  idempotency,
  commands: [{ ...pin(cidOf(n), 2, 3, version), keeps: [] }, allocate(cidOf(n), ['a', 'b'], 0)],
});

function setUp() {
  const bench = createBench();
  function runAdds(...adds: Add[]) {
    const entry = bench.run({ type: 'adds', adds });
    if (!entry.ok) throw new Error(entry.detail);
    return { index: entry.index, ...(entry.value as AddsValue) };
  }
  const pinOf = (n: number) => queries['pins.get'](bench.db, { cid: cidOf(n) });
  return { ...bench, runAdds, pinOf };
}

test('a refused add leaves nothing, and does not fail the others', () => {
  const { runAdds, pinOf, catalog } = setUp();
  const halfValid: Add = {
    idempotency: null,
    commands: [pin(cidOf(2)), allocate(cidOf(2), ['a'], 9)],
  };
  const { index, results } = runAdds(add(1), halfValid, add(3));
  expect(results).toMatchObject([null, { ok: false, code: 'conflict' }, null]);
  expect([1, 2, 3].map((n) => pinOf(n)?.allocation.version)).toEqual([index, undefined, index]);
  expect(catalog.recomputedDigest()).toBe(catalog.digest());
});

test('the result that is left out is the one that a batch of its own gets', () => {
  const { run } = setUp();
  const result = run({ type: 'batch', commands: add(1).commands });
  expect(result).toEqual(usualResult(add(1), result.index));
});

test('a second add of a pin is refused with the version that the first has made', () => {
  const { runAdds } = setUp();
  const { index, results } = runAdds(add(1), add(1, null, null));
  expect(results).toMatchObject([null, { ok: false, code: 'conflict', version: index }]);
});

test('each add has its own idempotency key, alone or in any later entry', () => {
  const { runAdds, run } = setUp();
  const { index } = runAdds(add(1, keyed('one')), add(2, keyed('two')));
  const repeated = run({ type: 'batch', commands: add(1).commands }, { idempotency: keyed('one') });
  expect(repeated).toEqual(usualResult(add(1), index));
  expect(runAdds(add(2, keyed('two')), add(3, keyed('one', '1')), add(4)).results).toMatchObject([
    { ok: true, index },
    { ok: false, detail: 'this idempotency key came with another request' },
    null,
  ]);
});
