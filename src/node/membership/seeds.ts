/**
 * Where a node that knows no leader looks for the others, besides the places that it remembers of
 * each of them: at the configured peers, and for whoever is now where any member was. A node that
 * has been a member before does so from its start on; all do when they have lost everybody for a
 * while, as after a move to other addresses. Once it knows a leader it is inside, and the
 * reconnector goes on. The addresses may be gone for good, or be this node itself, and never
 * answer.
 */
import type { Ms, PeerId } from '../../base/brand.ts';
import type { Mesh } from '../../mesh/api.ts';
import { withoutPeer } from '../../mesh/dialer.ts';
import { pause } from '../../system/deadline.ts';
import type { Leadership } from '../replica/leadership.ts';
import type { Directory } from '../replica/peer-directory.ts';
import type { Membership } from './membership.ts';

/** An election is over by then, where the members find each other. */
const visitEveryMs: Ms = 5000;
const visitTimeoutMs: Ms = 3000;
/** A running node searches after so many looks without a leader, one every `visitEveryMs`. */
const lostLooks = 6;
const refusedPauseMs: Ms = 30_000;
/** Dialled at once; the next visits go on behind them. */
const visitsMax = 32;

export interface SeedsDeps {
  readonly membership: Pick<Membership, 'findCluster'>;
  readonly leadership: Pick<Leadership, 'view' | 'onChange'>;
  readonly mesh: Pick<Mesh, 'addresses' | 'dial' | 'links'>;
  readonly directory: Pick<Directory, 'factsOf'>;
  readonly peers: readonly string[];
  /** Where members were, this node among them, without their ids. */
  readonly places: readonly string[];
  /** It has been a member before, and may have missed much. */
  readonly atOnce: boolean;
  readonly signal: AbortSignal;
  readonly onFailure: (text: string, error: unknown) => void;
}

/** Looks whenever no leader is known, until the signal ends it. Never rejects. */
export async function dialSeeds(deps: SeedsDeps): Promise<void> {
  const { leadership, signal } = deps;
  let inside = new AbortController();
  leadership.onChange(({ leader }) => {
    if (leader !== null) inside.abort();
  });
  for (let atOnce = deps.atOnce; ; atOnce = false) {
    if (!atOnce) await leaderless(deps);
    if (signal.aborted) return;
    inside = new AbortController();
    if (leadership.view().leader !== null) continue;
    const looking = AbortSignal.any([signal, inside.signal]);
    await Promise.all([dialPeers(deps, looking), visitPlaces(deps, looking)]);
  }
}

/** Returns when no leader was known for longer than elections take. */
async function leaderless({ leadership, signal }: SeedsDeps): Promise<void> {
  for (let looks = 0; looks < lostLooks && !signal.aborted; ) {
    await pause(visitEveryMs, signal);
    looks = leadership.view().leader === null ? looks + 1 : 0;
  }
}

/** Until one of them answers. */
async function dialPeers(deps: SeedsDeps, signal: AbortSignal): Promise<void> {
  while (deps.peers.length > 0 && !signal.aborted)
    try {
      await deps.membership.findCluster(deps.peers, signal);
      return;
    } catch (error) {
      if (signal.aborted) return;
      // All of them refused this node, which may be over when they have started, too.
      deps.onFailure('the configured peers were not reached', error);
      await pause(refusedPauseMs, signal);
    }
}

/**
 * After a restart of everything, as of a machine with all its containers, the members may have each
 * other's addresses. A dial to one of them there is refused: another key answers. Whoever it is, a
 * dial without an id makes a link, and over that both say where they are now.
 */
async function visitPlaces(deps: SeedsDeps, signal: AbortSignal): Promise<void> {
  const { mesh, directory } = deps;
  const addressesOf = (peer: PeerId): readonly string[] => directory.factsOf(peer).addresses;
  for (let from = 0; ; from += visitsMax) {
    await pause(visitEveryMs, signal);
    if (signal.aborted) return;
    const linked = mesh.links().filter(({ connected }) => connected);
    const known = [...mesh.addresses(), ...linked.flatMap(({ peerId }) => addressesOf(peerId))];
    const met = new Set(known.map(withoutPeer));
    const left = deps.places.filter((place) => !met.has(place));
    if (from >= left.length) from = 0;
    for (const place of left.slice(from, from + visitsMax))
      mesh.dial(place, { timeoutMs: visitTimeoutMs }).catch(() => undefined);
  }
}
