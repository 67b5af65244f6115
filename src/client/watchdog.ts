/**
 * Tells a slow request from an agent that will not answer it. While a request is pending, the
 * watchdog probes the agent, and gives the request up if a probe times out too.
 */
import type { Address } from './address.ts';
import type { Liveness } from './api.ts';
import { ClientError } from './error.ts';

export interface Watching extends Liveness {
  /** Probes in a row that must time out. */
  readonly silentMax: number;
  /** For a request that needs a quorum: the addresses that could take it instead. */
  readonly others: readonly Address[];
}

export function hung(url: string, forMs: number): ClientError {
  const message =
    `something takes connections at ${url}, but has answered nothing for ${forMs / 1000} s: ` +
    'the agent hangs or is suspended; check its process and log, and restart it';
  return new ClientError('unavailable', message, { reason: 'hung', url });
}

/** Calls `giveUp` at most once. Returns the function that ends the watch. */
export function watch(
  address: Address,
  { probeEveryMs, probeMs, silentMax, others }: Watching,
  giveUp: (failure: ClientError) => void,
): () => void {
  const { url } = address;
  let silent = 0;
  let isOver = false;

  const isAnotherReady = (): Promise<boolean> =>
    new Promise((resolve) => {
      const asked = others.map(async (other) => {
        if ((await other.probe('/readyz', probeMs)) === 'ok') resolve(true);
      });
      void Promise.all(asked).then(() => resolve(false));
    });

  async function check(): Promise<void> {
    const result = await address.probe(others.length > 0 ? '/readyz' : '/livez', probeMs);
    // A refused connection is not a hang: the pending request itself reports a dead agent.
    silent = result === 'silent' ? silent + 1 : 0;
    const isCutOff = others.length > 0 && result === 'not-ready' && (await isAnotherReady());
    if (isOver) return;
    if (silent >= silentMax) giveUp(hung(url, silentMax * (probeEveryMs + probeMs)));
    else if (isCutOff) {
      const message = `the agent at ${url} has no leader or no quorum`;
      giveUp(new ClientError('unavailable', message, { reason: 'cut-off', url }));
    } else timer.refresh();
  }

  // The pending connection keeps the process alive; this timer must not.
  const timer = setTimeout(check, probeEveryMs).unref();
  return () => {
    isOver = true;
    clearTimeout(timer);
  };
}
