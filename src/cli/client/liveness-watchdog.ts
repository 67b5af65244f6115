/**
 * Tells long work from an agent that says nothing any more. An answer may take as long as it takes,
 * but `/livez` depends on nothing except the process turning: while a call is awaited it is asked
 * now and then, and when it stays silent too, the call is given up with the reason.
 */
import { setTimeout as wait } from 'node:timers/promises';
import type { request } from './http-client.ts';

export interface LivenessTimeouts {
  /** An answer that takes longer is looked after, and again after as long. */
  readonly lookEveryMs: number;
  /** How long `/livez` may take. */
  readonly livezMs: number;
}

export const livenessTimeoutsDefault: LivenessTimeouts = { lookEveryMs: 5000, livezMs: 10_000 };

export class UnresponsiveError extends Error {
  override readonly name = 'SilenceError';
}

/** The HTTP library, which is loaded late, and a way of its own for the question. */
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
    // Who refuses is not silent; the awaited connection itself tells when the agent has ended.
    return signal.aborted;
  }
}

export interface Watch {
  /** Aborted with a SilenceError once the agent is silent. */
  readonly signal: AbortSignal;
  end(): void;
}

/** Watches over one call from its start until `end`; so many silent looks in a row end it. */
export function watchLiveness(
  url: string,
  asking: Asking,
  patience: LivenessTimeouts,
  looksMax: number,
): Watch {
  const silent = new AbortController();
  const over = new AbortController();
  const { lookEveryMs, livezMs } = patience;

  async function watch(): Promise<void> {
    // The awaited connection keeps the process going; an answer that nobody reads must not.
    for (let silentLooks = 0; silentLooks < looksMax; ) {
      await wait(lookEveryMs, undefined, { signal: over.signal, ref: false });
      silentLooks = (await isSilent(url, asking, livezMs)) ? silentLooks + 1 : 0;
    }
    const seconds = (looksMax * (lookEveryMs + livezMs)) / 1000;
    silent.abort(
      new UnresponsiveError(
        `something takes connections at ${url}, but has answered nothing for ${seconds} s: ` +
          'the agent there hangs or is stopped; look at its process and its log, and start it anew',
      ),
    );
  }
  watch().catch(() => {
    // The wait ends like this once the call is over.
  });
  return { signal: silent.signal, end: () => over.abort() };
}
