/** One signal counts once, also if a launcher passes it on. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { withoutEchoes } from '../../../src/cli/signal-echo.ts';

const launched = `${process.ppid} ${process.pid}`;

test.each([
  ['an echo is dropped', launched, [0, 5], [0]],
  ['a second signal counts, and its echo does not', launched, [0, 5, 300, 305], [0, 300]],
  ['a later signal to the launcher alone counts', launched, [0, 1000], [0, 1000]],
  ['without a launcher of its own, each counts', '1 2', [0, 5], [0, 5]],
])('%s', (_, launcher, arrivals, expected) => {
  const clock = vi.spyOn(performance, 'now');
  vi.stubEnv('BELLWETHER_LAUNCHER', launcher);
  onTestFinished(() => {
    clock.mockRestore();
    vi.unstubAllEnvs();
  });
  const counted: number[] = [];
  const receive = withoutEchoes(() => void counted.push(performance.now()));
  for (const atMs of arrivals) {
    clock.mockReturnValue(atMs);
    receive('SIGTERM');
  }
  expect(counted).toEqual(expected);
});
