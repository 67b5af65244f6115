/** What the job gets for the signals that the command `lock` gets. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { watchSignals } from '#cli/lock/signals.ts';

test.each([
  ['stop', 'SIGTERM', ['SIGTERM', 'SIGKILL']],
  ['stop', 'SIGINT', ['SIGINT', 'SIGKILL']],
  ['stop', 'SIGQUIT', ['SIGQUIT', 'SIGQUIT']],
  ['stop', 'SIGHUP', ['SIGHUP', 'SIGHUP']],
  ['ignore', 'SIGHUP', []],
  ['notify', 'SIGHUP', ['notice', 'notice', 'notice']],
  ['stop', 'SIGUSR2', ['notice', 'notice', 'notice']],
] as const)(
  'where a hang-up means %s, %s with an echo and a repeat gives %j',
  (hangUp, signal, expected) => {
    const clock = vi.spyOn(performance, 'now');
    const watch = watchSignals(hangUp);
    onTestFinished(() => {
      watch.close();
      clock.mockRestore();
    });
    const passed: string[] = [];
    watch.passTo({ signal: (name) => passed.push(name), notify: () => passed.push('notice') });
    for (const atMs of [0, 5, 2000]) {
      clock.mockReturnValue(atMs);
      process.emit(signal, signal);
    }
    expect(passed).toEqual(expected);
    expect(watch.stopped.aborted).toBe(passed[0] === signal);
  },
);
