/** How long the release of a lock is tried, and what it says about a hold. */
import { expect, onTestFinished, test, vi } from 'vitest';
import type { ErrorCode } from '../../../../src/base/error.ts';
import { release } from '../../../../src/cli/lock/release.ts';
import { ClientError } from '../../../../src/client/index.ts';

/** Each attempt takes 4 s and gets the next answer; the last one repeats. The lease has 15 s. */
async function released(holdMs: number, ...answers: (ErrorCode | boolean)[]) {
  let nowMs = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  const holds: unknown[] = [];
  const said: string[] = [];
  await release({
    name: 'cron',
    fence: 7,
    io: { err: (text) => void said.push(text) },
    holdLeftMs: () => holdMs - nowMs,
    leaseLeftMs: () => 15_000 - nowMs,
    client: {
      releaseLock: async (asked) => {
        const answer = answers[holds.length] ?? answers.at(-1) ?? true;
        holds.push(asked.holdMs);
        nowMs += 4000;
        if (typeof answer === 'boolean') return { released: answer };
        throw new ClientError(answer, 'no', { reason: 'refused' });
      },
    },
  });
  return { holds, said };
}

const retried = expect.stringContaining('is not stored yet: no; trying again');
const lost = expect.stringContaining('the hold on the lock cron is lost');
const stays = expect.stringContaining('may stay for its time to live');

test('a hold is tried while the lease lasts, each time with what is left of it', async () => {
  expect(await released(60_000, 'no-quorum', 'timeout', 'outcome-unknown', true)).toEqual({
    holds: [60_000, 56_000, 52_000, 48_000],
    said: [retried],
  });
});

test.each([
  ['the lease is over', 'no-quorum', 4, [retried, lost]],
  ['the token is refused', 'unauthorized', 1, [lost]],
  ['the lock is gone', false, 1, [lost]],
] as const)('a lost hold is reported if %s', async (_, answer, length, said) => {
  expect(await released(60_000, answer)).toMatchObject({ holds: { length }, said });
});

test('without a hold, or once it is over, the release is given up after 5 s', async () => {
  expect(await released(0, 'no-quorum')).toEqual({ holds: [0, 0], said: [stays] });
  expect(await released(3000, 'no-quorum')).toEqual({ holds: [3000, 0], said: [stays] });
  expect(await released(0, false)).toEqual({ holds: [0], said: [] });
});
