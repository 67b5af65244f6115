/** One signal counts once, also if it is delivered twice. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { withoutEchoes } from '#cli/signal-echo.ts';

test.each([
  ['an echo is dropped', [0, 5], [0]],
  ['so are the echoes of two senders', [0, 5, 6, 999], [0]],
  ['a later signal counts, and its echo does not', [0, 5, 1000, 1005], [0, 1000]],
])('%s', (_, arrivals, expected) => {
  const clock = vi.spyOn(performance, 'now');
  onTestFinished(() => clock.mockRestore());
  const counted: number[] = [];
  const receive = withoutEchoes(() => void counted.push(performance.now()));
  for (const atMs of arrivals) {
    clock.mockReturnValue(atMs);
    receive('SIGTERM');
  }
  expect(counted).toEqual(expected);
});
