/**
 * Removes the placeholders of moves (reallocate.ts) that are left in this node's managed service.
 * The leader removes those that its own service lists, but that one may have lost an entry which
 * another has kept. No kubo can pin a placeholder, so the service's probe reports it as stalled or
 * failed. Only such a report makes the agent read the service's queue.
 */
import type { Ms } from '#base/brand.ts';
import { withDeadline } from '#base/system/deadline.ts';
import { createReconcileLoop } from '#base/system/reconcile-loop.ts';
import { ownQueue, unpin } from '#daemons/cluster/rest.ts';
import { type DaemonClient, withClient } from '#daemons/daemon-client.ts';
import type { Daemons } from '#daemons/local-daemons.ts';
import { isPlaceholder } from './reallocate.ts';

const roundMs: Ms = 10_000;
const silentMsMax: Ms = 30_000;
/** No move that is still running has had its placeholder for this long. */
const leftMsMin: Ms = 30_000;
const trackedMax = 64;

export interface LeftPlaceholdersDeps {
  readonly daemons: () => Pick<Daemons, 'one'>;
  readonly isPaused: () => Promise<boolean>;
  readonly nowMs: () => Ms;
  readonly onFailure: (text: string, error: unknown) => void;
}

export function createLeftPlaceholders(deps: LeftPlaceholdersDeps) {
  const aborter = new AbortController();
  const stop = aborter.signal;
  /** When each placeholder in the queue was first seen. */
  let seen = new Map<string, Ms>();
  /** The report for which the queue was last read. */
  let lastReport = '';

  async function sweep(client: DaemonClient, own: string): Promise<void> {
    const read = (signal: AbortSignal, onPart: () => void) => ownQueue(client, own, signal, onPart);
    const queue = await withDeadline(silentMsMax, 'ipfs-cluster', read, stop);
    const cids = [...queue.keys()].filter(isPlaceholder).sort().slice(0, trackedMax);
    seen = new Map(cids.map((cid) => [cid, seen.get(cid) ?? deps.nowMs()]));
    for (const [cid, sinceMs] of seen)
      if (deps.nowMs() - sinceMs >= leftMsMin)
        await withDeadline(silentMsMax, 'ipfs-cluster', (end) => unpin(client, cid, end), stop);
  }

  async function round(): Promise<undefined> {
    const service = deps.daemons().one('ipfs_cluster_service');
    const { mode, state, finding, held } = service.view();
    const endpoint = service.endpoint();
    const isRunning = mode === 'managed' && state === 'running' && held === null;
    if (!isRunning || endpoint === null || finding === null) return;
    const report = finding.problems
      .filter(({ code }) => code === 'pins-stalled' || code === 'pins-failed')
      .map(({ text }) => text)
      .join('\n');
    if (seen.size > 0 || (report !== '' && report !== lastReport)) {
      if (await deps.isPaused()) return;
      await withClient(endpoint, (client) => sweep(client, String(finding.facts.peer_id)));
    }
    lastReport = report;
  }

  const rounds = createReconcileLoop({
    name: 'remove-left-placeholders',
    periodMs: roundMs,
    run: round,
    onFailure: (error) => {
      if (!stop.aborted) deps.onFailure('the placeholder of a move was not removed', error);
    },
  });

  return {
    round,
    start: rounds.start,
    stop: (): Promise<void> => {
      aborter.abort();
      return rounds.stop();
    },
  };
}
