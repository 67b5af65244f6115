/**
 * Has a managed ipfs-cluster peer make the pins that a restart has broken off. By itself it does so
 * only every 12 minutes. It never repeats a failed unpin, which user-pins.ts finishes instead.
 */
import type { Ms } from '#base/brand.ts';
import { withDeadline } from '#base/system/deadline.ts';
import { createReconcileLoop, type ReconcileLoop } from '#base/system/reconcile-loop.ts';
import { isBrokenOff } from '#daemons/cluster/peer-pins.ts';
import { recoverAll } from '#daemons/cluster/rest.ts';
import { withClient } from '#daemons/daemon-client.ts';
import type { Daemons } from '#daemons/local-daemons.ts';

const roundMs: Ms = 5000;
const silentMsMax: Ms = 45_000;
/** The pause doubles while the retries don't help. */
const pauseMsMin: Ms = 15_000;
const pauseMsMax: Ms = 720_000;
const kinds = ['ipfs_cluster_service', 'ipfs_cluster_follow'] as const;

export interface PeerRetriesDeps {
  readonly daemons: () => Pick<Daemons, 'one'>;
  readonly nowMs: () => Ms;
  readonly onFailure: (text: string, error: unknown) => void;
}

export function createPeerRetries(deps: PeerRetriesDeps): Pick<ReconcileLoop, 'start' | 'stop'> {
  const aborter = new AbortController();
  const retries = new Map<string, { readonly atMs: Ms; readonly pauseMs: Ms }>();

  async function retry(kind: (typeof kinds)[number]): Promise<void> {
    const peer = deps.daemons().one(kind);
    const { mode, state, finding, held } = peer.view();
    const endpoint = peer.endpoint();
    const isRunning = mode === 'managed' && state === 'running' && held === null;
    if (!isRunning || endpoint === null || !finding?.problems.some(isBrokenOff)) {
      retries.delete(kind);
      return;
    }
    const last = retries.get(kind);
    if (last !== undefined && deps.nowMs() < last.atMs + last.pauseMs) return;
    const pauseMs = last === undefined ? pauseMsMin : Math.min(2 * last.pauseMs, pauseMsMax);
    retries.set(kind, { atMs: deps.nowMs(), pauseMs });
    await withClient(endpoint, (client) =>
      withDeadline(
        silentMsMax,
        'ipfs-cluster',
        (...how) => recoverAll(client, ...how),
        aborter.signal,
      ),
    );
  }

  const rounds = createReconcileLoop({
    name: 'retry-cluster-pins',
    periodMs: roundMs,
    run: async () => {
      for (const kind of kinds) await retry(kind);
    },
    onFailure: (error) => {
      if (!aborter.signal.aborted) deps.onFailure("ipfs-cluster's work was not repeated", error);
    },
  });

  return {
    start: rounds.start,
    stop: () => {
      aborter.abort();
      return rounds.stop();
    },
  };
}
