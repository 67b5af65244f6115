/** The signals that the command `lock` gets, from its start until the lock is released. */
import { closeSync, openSync } from 'node:fs';
import { constants } from 'node:os';
import { isatty } from 'node:tty';
import { withoutEchoes } from '../signal-echo.ts';

type Listener = (signal: NodeJS.Signals) => void;

export interface SignalTarget {
  /** Gets each order to stop, also those so far, and SIGKILL for a second SIGINT or SIGTERM. */
  readonly signal: Listener;
  /** Gets the other signals, from now on. */
  readonly notify: Listener;
}

export interface SignalWatch {
  /** Aborts with the first order to stop. Its reason is the signal's name. */
  readonly stopped: AbortSignal;
  passTo(job: SignalTarget): void;
  close(): void;
}

/** As a shell reports the end by that signal. */
export const exitCodeAfter = (stopped: AbortSignal): number =>
  128 + constants.signals[stopped.reason as NodeJS.Signals];

type HangUp = 'stop' | 'ignore' | 'notify';

/**
 * What SIGHUP means. Node resets what `nohup` has set, so `nohup` is known by its traces: there is
 * a terminal, and no standard stream uses it. Without any terminal, SIGHUP asks for a reload.
 */
function meaningOfHangUp(): HangUp {
  if ([0, 1, 2].some(isatty)) return 'stop';
  try {
    closeSync(openSync('/dev/tty', 'r'));
    return 'ignore';
  } catch {
    return 'notify';
  }
}

export function watchSignals(hangUp: HangUp = meaningOfHangUp()): SignalWatch {
  const stopping = new AbortController();
  const passed = new Set<NodeJS.Signals>();
  let job: SignalTarget | null = null;
  const stop = withoutEchoes((signal) => {
    const insists = passed.has(signal) && (signal === 'SIGINT' || signal === 'SIGTERM');
    const next = insists ? 'SIGKILL' : signal;
    passed.add(next);
    stopping.abort(signal);
    job?.signal(next);
  });
  const notify: Listener = (signal) => job?.notify(signal);
  const ignore: Listener = () => undefined;
  const listeners = Object.entries({
    SIGTERM: stop,
    SIGINT: stop,
    SIGQUIT: stop,
    SIGHUP: { stop, ignore, notify }[hangUp],
    SIGUSR1: notify,
    SIGUSR2: notify,
  });
  for (const [signal, listener] of listeners) process.on(signal, listener);
  // Without a listener, it opens Node's debugger in a process that holds the token.
  process.on('SIGUSR1', ignore);
  return {
    stopped: stopping.signal,
    passTo(next) {
      job = next;
      for (const signal of passed) next.signal(signal);
    },
    close() {
      for (const [signal, listener] of listeners) process.off(signal, listener);
    },
  };
}
