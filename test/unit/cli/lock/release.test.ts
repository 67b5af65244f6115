/** How long the release of a lock is tried, and what it says. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { ClientError } from '#api/client/index.ts';
import type { ErrorCode } from '#base/error.ts';
import { release } from '#cli/lock/release.ts';

/** Each attempt takes 4 s and gets the next answer; the last one repeats. */
async function released(hasStarted: boolean, ...answers: (ErrorCode | boolean)[]) {
  let nowMs = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  const endHolds: unknown[] = [];
  const said: string[] = [];
  await release({
    name: 'cron',
    fence: 7,
    holdMs: 60_000,
    hasStarted,
    io: { err: (text) => void said.push(text) },
    client: {
      releaseLock: async (asked) => {
        const answer = answers[endHolds.length] ?? answers.at(-1) ?? true;
        endHolds.push(asked.endHold);
        nowMs += 4000;
        if (typeof answer === 'boolean') return { released: answer };
        throw new ClientError(answer, 'no', { reason: 'refused' });
      },
    },
  });
  return { endHolds, said };
}

test('only a job that has never started ends its hold', async () => {
  expect(await released(true, 'timeout', true)).toEqual({ endHolds: [false, false], said: [] });
  expect(await released(false, true)).toEqual({ endHolds: [true], said: [] });
});

test('the release is given up after 5 s, and at once if it is refused', async () => {
  const said = [expect.stringContaining('may stay for its time to live or its hold')];
  expect(await released(true, 'no-quorum')).toEqual({ endHolds: [false, false], said });
  expect(await released(true, 'unauthorized')).toEqual({ endHolds: [false], said });
});
