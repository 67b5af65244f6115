/**
 * Distinguishes a slow request from a hung agent. While a call is pending, the watchdog polls
 * `/livez`, which needs only a responsive process. If that times out too, it aborts the call.
 */
import { setTimeout as wait } from 'node:timers/promises';
import type { request } from './http-client.ts';

export interface LivenessTimeouts {
  /** How often `/livez` is probed while a call is pending. */
  readonly probeEveryMs: number;
  /** How long `/livez` may take. */
  readonly livezMs: number;
}

export const livenessTimeoutsDefault: LivenessTimeouts = { probeEveryMs: 5000, livezMs: 10_000 };

export class UnresponsiveError extends Error {
  override readonly name = 'UnresponsiveError';
}

/** The lazily loaded HTTP library, with a separate connection pool for the probes. */
export interface Asking {
  readonly request: typeof request;
  readonly dispatcher: NonNullable<NonNullable<Parameters<typeof request>[1]>['dispatcher']>;
}

async function isSilent(url: string, { request, dispatcher }: Asking, ms: number) {
  const signal = AbortSignal.timeout(ms);
  try {
    const { body } = await request(new URL('/livez', url), { dispatcher, signal });
    await body.dump();
    return false;
  } catch {
    // A refused connection is not a hang; the pending call itself reports a dead agent.
    return signal.aborted;
  }
}

export interface Watch {
  /** Aborted with an UnresponsiveError when the agent hangs. */
  readonly signal: AbortSignal;
  end(): void;
}

/** Watches one call until `end`, and aborts it after `probesMax` failed probes in a row. */
export function watchLiveness(
  url: string,
  asking: Asking,
  timeouts: LivenessTimeouts,
  probesMax: number,
): Watch {
  const silent = new AbortController();
  const over = new AbortController();
  const { probeEveryMs, livezMs } = timeouts;

  async function watch(): Promise<void> {
    // The pending connection keeps the process alive; this timer must not.
    for (let failedProbes = 0; failedProbes < probesMax; ) {
      await wait(probeEveryMs, undefined, { signal: over.signal, ref: false });
      failedProbes = (await isSilent(url, asking, livezMs)) ? failedProbes + 1 : 0;
    }
    const seconds = (probesMax * (probeEveryMs + livezMs)) / 1000;
    silent.abort(
      new UnresponsiveError(
        `something takes connections at ${url}, but has answered nothing for ${seconds} s: ` +
          'the agent hangs or is suspended; check its process and log, and restart it',
      ),
    );
  }
  watch().catch(() => {
    // The wait is aborted when the call ends.
  });
  return { signal: silent.signal, end: () => over.abort() };
}
