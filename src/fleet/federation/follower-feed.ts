/**
 * Gives a managed follower the blocks of its pins while the fleet has private and public kubos. A
 * follower fetches only through its kubo, and those two kinds can't connect. A service's agent
 * brings each copy into kubo anyway, so its pins only have to be told of the blocks.
 */
import { LRUCache } from 'lru-cache';
import type { CidText, Ms, PeerId } from '#base/brand.ts';
import { withDeadline } from '#base/system/deadline.ts';
import { createReconcileLoop, type ReconcileLoop } from '#base/system/reconcile-loop.ts';
import type { Node } from '#cluster/node/node.ts';
import { wantedCid } from '#content/ipld/cid-text.ts';
import { ownQueue, recover } from '#daemons/cluster/rest.ts';
import { type DaemonClient, type Endpoint, withClient } from '#daemons/daemon-client.ts';
import { importCar } from '#daemons/kubo/import-car.ts';
import { wakeWaiters } from '#daemons/kubo/wake-waiters.ts';
import type { Daemons } from '#daemons/local-daemons.ts';

const roundMs: Ms = 5000;
const silentMsMax: Ms = 60_000;
/** A pin is tried again after this long. */
const triedMs: Ms = 60_000;
const triedMax = 10_000;

export interface FollowerFeedDeps {
  readonly node: () => Pick<Node, 'stores' | 'directory'> | null;
  readonly daemons: () => Pick<Daemons, 'one'>;
  readonly isInOtherNetwork: (member: PeerId) => boolean;
  readonly car: (cid: CidText) => AsyncIterable<Uint8Array>;
  readonly onFailure: (text: string, error: unknown) => void;
}

export function createFollowerFeed(deps: FollowerFeedDeps): Pick<ReconcileLoop, 'start' | 'stop'> {
  const aborter = new AbortController();
  const tried = new LRUCache<string, true>({ max: triedMax, ttl: triedMs });

  const ask = <T>(work: (signal: AbortSignal, onPart: () => void) => Promise<T>): Promise<T> =>
    withDeadline(silentMsMax, "the follower's pins", work, aborter.signal);

  function onFailure(error: unknown): void {
    if (!aborter.signal.aborted) deps.onFailure("a follower's pin got no blocks", error);
  }

  async function feed(
    { stores }: Pick<Node, 'stores'>,
    to: { readonly follower: DaemonClient; readonly kubo: Endpoint },
    [theirs, state]: readonly [string, string],
  ): Promise<void> {
    const cid = wantedCid(theirs)?.toV1().toString();
    if (cid === undefined || !state.startsWith('pin') || tried.has(theirs)) return;
    if ((await stores.catalog.query('pins.get', { cid })).value === null) return;
    await ask((...how) => importCar(to.kubo, deps.car(cid), ...how)).finally(() =>
      tried.set(theirs, true),
    );
    if (state === 'pinning') await ask((signal) => wakeWaiters(to.kubo, signal));
    if (state === 'pin_error') await ask((signal) => recover(to.follower, theirs, signal, true));
  }

  async function round(): Promise<undefined> {
    const node = deps.node();
    const members = node?.directory.configuration().members ?? [];
    if (node === null || !members.some(({ peerId }) => deps.isInOtherNetwork(peerId))) return;
    const ipfs = deps.daemons().one('ipfs');
    const kubo = ipfs.endpoint();
    if (kubo === null || ipfs.view().state !== 'running') return;
    await ask((signal) => wakeWaiters(kubo, signal));
    const daemon = deps.daemons().one('ipfs_cluster_follow');
    const { mode, state, finding } = daemon.view();
    const endpoint = daemon.endpoint();
    if (mode !== 'managed' || state !== 'running' || finding === null || endpoint === null) return;
    await withClient(endpoint, async (follower) => {
      const own = String(finding.facts.peer_id);
      for (const entry of await ask((...how) => ownQueue(follower, own, ...how)))
        if (!aborter.signal.aborted) await feed(node, { follower, kubo }, entry).catch(onFailure);
    });
  }

  const rounds = createReconcileLoop({
    name: 'feed-follower',
    periodMs: roundMs,
    run: round,
    onFailure,
  });

  return {
    start: rounds.start,
    stop: () => {
      aborter.abort();
      return rounds.stop();
    },
  };
}
