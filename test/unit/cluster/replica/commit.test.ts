import { expect, test } from 'vitest';
import type { Command, CommandResult, SimpleCommand } from '#base/wire/cluster/command.ts';
import { commit, idempotencyOf } from '#cluster/replica/commit.ts';

const commandOf = (key: string) => ({ type: 'index.put', key }) as SimpleCommand;
const applied = { ok: true, index: 7, value: 'stored' } as CommandResult;
const refusal = (code: string, version?: number) =>
  ({ ok: false, code, detail: 'refused', version }) as CommandResult;
const outdated = refusal('conflict', 3);

/** The catalog gives these results in order, and then repeats the last. */
function run(results: CommandResult[], { count = 1, isConditional = false } = {}) {
  const proposed: [Command, number][] = [];
  const result = commit(
    async (command, attempt) => {
      proposed.push([command, attempt]);
      return results[Math.min(attempt, results.length) - 1] as CommandResult;
    },
    async (attempt) => ({
      commands: Array.from({ length: count }, (_, at) => commandOf(`${attempt}.${at}`)),
      isConditional,
      result: (index, value) => ({ attempt, index, value }),
    }),
    'name site',
  );
  return { proposed, result };
}

test.each([
  [0, [], null],
  [1, [commandOf('1.0')], 7],
  [2, [{ type: 'batch', commands: [commandOf('1.0'), commandOf('1.1')] }], 7],
])('a plan of %i commands takes at most one entry', async (count, commands, index) => {
  const { proposed, result } = run([applied], { count });
  expect((await result).index).toBe(index);
  expect(proposed.map(([command]) => command)).toEqual(commands);
});

test('an outdated plan is made again, and the last one gives the result', async () => {
  const { proposed, result } = run([outdated, applied]);
  expect(await result).toEqual({ attempt: 2, index: 7, value: 'stored' });
  expect(proposed).toEqual([1, 2].map((attempt) => [commandOf(`${attempt}.0`), attempt]));
});

test.each([
  ['a conflict without a version', refusal('conflict'), false],
  ['another refusal with a version', refusal('not-found', 0), false],
  ["a conflict with the caller's version", outdated, true],
])('%s is the answer', async (_, refused, isConditional) => {
  const { proposed, result } = run([refused, applied], { isConditional });
  const { code, version } = refused as { code: string; version?: number };
  const error = await result.catch((thrown) => thrown);
  expect([error.code, error.members.currentVersion, proposed.length]).toEqual([code, version, 1]);
});

test('endless conflicts get pauses from the fourth on, and end with overloaded', async () => {
  const { proposed, result } = run([outdated]);
  // A pause needs a timer, which none of these turns of the promise queue can run.
  for (let turn = 0; turn < 1000; turn++) await null;
  expect(proposed).toHaveLength(4);
  const message = expect.stringContaining('name site');
  await expect(result).rejects.toMatchObject({ code: 'overloaded', message });
  expect(proposed).toHaveLength(20);
});

test("each attempt has a key of its own, and the first has the caller's", () => {
  const attempts = [1, 2, 3].map((attempt) => idempotencyOf('key', { a: 1 }, attempt));
  expect(attempts[0]?.key).toBe('key');
  expect(new Set(attempts.map((one) => one?.key)).size).toBe(3);
  expect(idempotencyOf('key', { a: 1 }, 2)).toEqual(attempts[1]);
  expect(idempotencyOf('key', { a: 2 })?.requestHash).not.toBe(attempts[0]?.requestHash);
  expect(idempotencyOf(null, { a: 1 })).toBeNull();
});
