/**
 * Removes the entries of removed pins that only this node's managed service has. A service that is
 * killed while it merges changes can keep entries without the head that leads to them. No other
 * peer ever hears of those, so the leader's unpin does not reach them.
 *
 * A member removes only what it would remove as the leader, and confirms each removal by a
 * linearizable read.
 */
import type { CidText, LogIndex, Ms } from '#base/brand.ts';
import { withDeadline } from '#base/system/deadline.ts';
import { createReconcileLoop } from '#base/system/reconcile-loop.ts';
import type { EmitEvent } from '#base/wire/event.ts';
import type { SharedPin } from '#cluster/catalog/fleet/cluster-pins.ts';
import type { FederationRecord } from '#cluster/catalog/fleet/query-federation.ts';
import type { Node } from '#cluster/node/node.ts';
import { allocation, type ClusterAllocation, unpin } from '#daemons/cluster/rest.ts';
import { type DaemonClient, withClient } from '#daemons/daemon-client.ts';
import { restAfterListing } from '#daemons/listing-pace.ts';
import type { Daemons } from '#daemons/local-daemons.ts';
import { isMirrorsWrite, removedUpToMs } from '#replication/adoption/removal-rules.ts';
import { isPart, writtenAtMsOf } from '#replication/adoption/their-pins.ts';
import { isPausedAt } from './mirror-changes.ts';
import { readServicePinset, type ServicePinset } from './service-pinset.ts';

const roundMs: Ms = 10_000;
const silentMsMax: Ms = 60_000;
/** By then the leader's own unpin has usually arrived. */
const removedMsMin: Ms = 15_000;
/** After a longer time since the confirmation, the pin may have been made again. */
const confirmedMsMax: Ms = 2000;
const pageSize = 1000;

type Member = Pick<Node, 'self' | 'stores' | 'replica'>;

export interface OrphanedEntriesDeps {
  readonly node: () => Member | null;
  readonly daemons: () => Pick<Daemons, 'one'>;
  readonly record: () => FederationRecord | null;
  /** Whether both sides have one pinset. A mirror removes only the entries that it made. */
  readonly isShared: boolean;
  readonly announceChange: (cid: string) => Promise<void>;
  readonly nowMs: () => Ms;
  readonly wallMs: () => Ms;
  readonly event: EmitEvent;
  readonly onFailure: (text: string, error: unknown) => void;
}

/** Whether a removal in the catalog has ended this entry. */
export function isEnded(entry: ClusterAllocation, known: SharedPin, isShared: boolean): boolean {
  if (known.removedAtMs === null || isPart(entry)) return false;
  if (isMirrorsWrite(entry)) return true;
  return isShared && known.row?.digests != null && writtenAtMsOf(entry) <= removedUpToMs(known);
}

async function knownOf({ stores }: Member, cids: CidText[]): Promise<readonly SharedPin[]> {
  return (await stores.catalog.query('clusterPins.get', { cids })).value;
}

export function createOrphanedEntries(deps: OrphanedEntriesDeps) {
  const aborter = new AbortController();
  const stop = aborter.signal;
  /** This process of the service lists no entry that a removal up to `index` has ended. */
  let swept: { readonly pid: number | null; readonly index: LogIndex } = { pid: null, index: 0 };
  let restUntilMs: Ms = 0;

  const ask = <T>(work: (signal: AbortSignal, onPart: () => void) => Promise<T>): Promise<T> =>
    withDeadline(silentMsMax, 'ipfs-cluster', work, stop);

  const isOld = (removedAtMs: Ms | null): boolean =>
    removedAtMs !== null && deps.wallMs() - removedAtMs >= removedMsMin;

  /** Returns whether the entry is gone. */
  async function remove(node: Member, client: DaemonClient, ours: CidText, theirs: string) {
    await deps.announceChange(theirs);
    const begunMs = deps.nowMs();
    const entry = await ask((signal) => allocation(client, theirs, signal));
    if (entry === null) return true;
    await node.replica.read(confirmedMsMax);
    const [known] = await knownOf(node, [ours]);
    const isDue = known && isEnded(entry, known, deps.isShared) && isOld(known.removedAtMs);
    if (!isDue || (await isPausedAt(node, deps.wallMs()))) return false;
    if (deps.nowMs() - begunMs > confirmedMsMax) return false;
    await ask((signal) => unpin(client, theirs, signal));
    deps.event('cluster-unpin', { cid: theirs });
    return true;
  }

  /** Returns whether no ended entry is left. */
  async function sweep(node: Member, client: DaemonClient, there: ServicePinset) {
    let isClean = true;
    let cids = there.ourCids(null, pageSize);
    while (cids.length > 0) {
      for (const known of await knownOf(node, cids)) {
        const entries = known.removedAtMs === null ? [] : there.entries(known.cid);
        for (const entry of entries.filter((each) => isEnded(each, known, deps.isShared)))
          if (!isOld(known.removedAtMs) || !(await remove(node, client, known.cid, entry.cid)))
            isClean = false;
      }
      cids = there.ourCids(cids.at(-1) ?? null, pageSize);
    }
    return isClean;
  }

  /** A restarted service may have forgotten unpins, so all removals count again. */
  async function hasNewRemoval({ stores }: Member, pid: number | null): Promise<boolean> {
    const above = pid === swept.pid ? swept.index : 0;
    const { value } = await stores.catalog.query('tombstones.list', { above, limit: 1 });
    return isOld(value.tombstones[0]?.removedAtMs ?? null);
  }

  async function round(): Promise<undefined> {
    const node = deps.node();
    if (node === null || node.replica.mayAct() !== null || deps.nowMs() < restUntilMs) return;
    const own = deps.record()?.peers.find((peer) => peer.node === node.self);
    if (own?.kind !== 'ipfs_cluster_service') return;
    const service = deps.daemons().one(own.kind);
    const { mode, state, held, pid } = service.view();
    const endpoint = service.endpoint();
    if (mode !== 'managed' || state !== 'running' || held !== null || endpoint === null) return;
    if (!(await hasNewRemoval(node, pid)) || (await isPausedAt(node, deps.wallMs()))) return;
    const index = node.stores.catalog.appliedIndex();
    await withClient(endpoint, async (client) => {
      const there = await ask((signal, onPart) => readServicePinset(client, signal, onPart));
      try {
        restUntilMs = deps.nowMs() + restAfterListing(there.size());
        if (await sweep(node, client, there)) swept = { pid, index };
      } finally {
        there.close();
      }
    });
  }

  const rounds = createReconcileLoop({
    name: 'remove-orphaned-entries',
    periodMs: roundMs,
    run: round,
    onFailure: (error) => {
      if (!stop.aborted) deps.onFailure("a removed pin's entry is still in ipfs-cluster", error);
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
