/** Changes of one row take turns on a node, and outlast the changes of other nodes. */
import { expect, test } from 'vitest';
import type { Command, CommandResult, SimpleCommand } from '#base/wire/cluster/command.ts';
import { commitInOrder } from '#cluster/replica/commit-queue.ts';

/** A row that is compared and set. Another node wins the first `losses` races. */
function rowWith(losses: number) {
  const row = { version: 0, conflicts: 0 };
  const node = {};
  async function propose(command: Command): Promise<CommandResult> {
    if (row.conflicts < losses) row.version += 1;
    if (Object(command).expectedVersion === row.version)
      return { ok: true, index: ++row.version } as CommandResult;
    row.conflicts += 1;
    return { ok: false, code: 'conflict', version: row.version } as CommandResult;
  }
  const plan = async () => ({
    commands: [{ expectedVersion: row.version } as SimpleCommand],
    result: (index: number | null) => index,
  });
  const change = (timeoutMs = 60_000, planned = plan) =>
    commitInOrder({ node, subject: 'the row', timeoutMs }, propose, planned);
  return { row, change };
}

test("a node's own changes never conflict, and one that fails holds up no other", async () => {
  const { row, change } = rowWith(0);
  const failed = change(60_000, () => Promise.reject(new Error('refused')));
  const others = Promise.all(Array.from({ length: 50 }, () => change()));
  await expect(failed).rejects.toThrow('refused');
  expect([(await others).at(-1), row.conflicts]).toEqual([50, 0]);
});

test('a change is planned again until its time is over', async () => {
  expect(await rowWith(100).change()).toBe(101);
  await expect(rowWith(Infinity).change(20)).rejects.toMatchObject({ code: 'overloaded' });
});
