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

const isAnyReady = (addresses: readonly Address[], probeMs: number): Promise<boolean> =>
  new Promise((resolve) => {
    const asked = addresses.map(async (address) => {
      if ((await address.probe('/readyz', probeMs)) === 'ok') resolve(true);
    });
    void Promise.all(asked).then(() => resolve(false));
  });

/** A refused connection is not reported here, because the request itself fails with it. */
export async function probe(
  address: Address,
  { probeMs, others }: Watching,
): Promise<'silent' | ClientError | null> {
  const { url } = address;
  const result = await address.probe(others.length > 0 ? '/readyz' : '/livez', probeMs);
  if (result === 'silent') return result;
  if (result !== 'not-ready' || others.length === 0) return null;
  if (!(await isAnyReady(others, probeMs))) return null;
  const message = `the agent at ${url} has no leader or no quorum`;
  return new ClientError('no-quorum', message, { reason: 'cut-off', url });
}

/** Calls `giveUp` at most once. Returns the function that ends the watch. */
export function startWatchdog(
  address: Address,
  watching: Watching,
  giveUp: (failure: ClientError) => void,
): () => void {
  const { probeEveryMs, probeMs, silentMax } = watching;
  let silent = 0;
  let isOver = false;

  async function check(): Promise<void> {
    const found = await probe(address, watching);
    if (isOver) return;
    silent = found === 'silent' ? silent + 1 : 0;
    if (silent >= silentMax) giveUp(hung(address.url, silentMax * (probeEveryMs + probeMs)));
    else if (found instanceof ClientError) giveUp(found);
    else timer.refresh();
  }

  // The pending connection keeps the process alive; this timer must not.
  const timer = setTimeout(check, probeEveryMs).unref();
  return () => {
    isOver = true;
    clearTimeout(timer);
  };
}
