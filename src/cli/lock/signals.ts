/** The signals that the command `lock` gets, from its start until the lock is released. */
import { constants } from 'node:os';
import { withoutEchoes } from '../signal-echo.ts';

const stopSignals = ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGQUIT'] as const;

export interface SignalWatch {
  /** Aborts with the first signal. Its reason is the signal's name. */
  readonly stopped: AbortSignal;
  /** `pass` gets each signal, also those so far, and SIGKILL for one that comes again. */
  passTo(pass: (signal: NodeJS.Signals) => void): void;
  close(): void;
}

/** As a shell reports the end by that signal. */
export const exitCodeAfter = (stopped: AbortSignal): number =>
  128 + constants.signals[stopped.reason as NodeJS.Signals];

export function watchSignals(): SignalWatch {
  const stop = new AbortController();
  const passed: NodeJS.Signals[] = [];
  let pass: ((signal: NodeJS.Signals) => void) | null = null;
  const receive = withoutEchoes((signal) => {
    const next = passed.includes(signal) ? 'SIGKILL' : signal;
    passed.push(next);
    stop.abort(signal);
    pass?.(next);
  });
  for (const signal of stopSignals) process.on(signal, receive);
  // Without a listener, it opens Node's debugger in a process that holds the token.
  process.on('SIGUSR1', () => undefined);
  return {
    stopped: stop.signal,
    passTo(next) {
      pass = next;
      for (const signal of passed) next(signal);
    },
    close() {
      for (const signal of stopSignals) process.off(signal, receive);
    },
  };
}
