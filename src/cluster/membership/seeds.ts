/**
 * Searches for the cluster while this node knows no leader. Besides each member's own saved
 * addresses, it dials the configured peers and whoever now listens where any member used to. A
 * restarted member searches from the start. Any node searches after some time without a leader, as
 * after a change of addresses. Once a leader is known, the mesh's reconnector takes over. An
 * address may be gone for good, or be this node's own, and never answer.
 */
import type { Ms, PeerId } from '#base/brand.ts';
import { pause } from '#base/system/deadline.ts';
import { pushedMembersMax } from '#base/wire/cluster/gossip-pace.ts';
import type { Mesh, MeshLink } from '../mesh/api.ts';
import { withoutPeer } from '../mesh/dialer.ts';
import type { Leadership } from '../replica/leadership.ts';
import type { Directory } from '../replica/peer-directory.ts';
import type { Membership } from './membership.ts';

/** Long enough for an election, if the members can reach each other. */
const dialEveryMs: Ms = 5000;
const dialTimeoutMs: Ms = 3000;
/** A running node searches after this many checks without a leader, one every `dialEveryMs`. */
const leaderlessChecks = 6;
const refusedPauseMs: Ms = 30_000;
/** Addresses dialled per round. The next round continues after them. */
const dialsMax = 32;

export interface SeedsDeps {
  readonly membership: Pick<Membership, 'findCluster'>;
  readonly leadership: Pick<Leadership, 'view' | 'onChange'>;
  readonly mesh: Pick<Mesh, 'addresses' | 'dial' | 'links'>;
  readonly directory: Pick<Directory, 'self' | 'configuration' | 'infoOf'>;
  readonly peers: readonly string[];
  /** The members' former addresses, this node's included, without peer ids. */
  readonly formerAddresses: readonly string[];
  /** Search from the start: the node was a member before and may have missed much. */
  readonly atOnce: boolean;
  readonly signal: AbortSignal;
  readonly onFailure: (text: string, error: unknown) => void;
}

/** Searches whenever no leader is known, until the signal aborts. Never rejects. */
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
    const searching = AbortSignal.any([signal, inside.signal]);
    await Promise.all([dialPeers(deps, searching), dialFormerAddresses(deps, searching)]);
  }
}

/** Returns when no leader was known for longer than elections take. */
async function leaderless({ leadership, signal }: SeedsDeps): Promise<void> {
  for (let checks = 0; checks < leaderlessChecks && !signal.aborted;) {
    await pause(dialEveryMs, signal);
    checks = leadership.view().leader === null ? checks + 1 : 0;
  }
}

/**
 * Dials the configured peers again and again. The first one that answers may be as lost as this
 * node, while the names of the others still resolve to their old addresses.
 */
async function dialPeers(deps: SeedsDeps, signal: AbortSignal): Promise<void> {
  while (deps.peers.length > 0 && !signal.aborted)
    try {
      await deps.membership.findCluster(deps.peers, signal);
      await pause(dialEveryMs, signal);
    } catch (error) {
      if (signal.aborted) return;
      // They all refused this node. That may change once they have finished starting.
      deps.onFailure('the configured peers were not reached', error);
      await pause(refusedPauseMs, signal);
    }
}

/**
 * Links stay open, so a large cluster that restarts would become a full mesh if all its members
 * searched. A voter without a leader searches itself, and passes on the addresses that it finds.
 */
function leavesSearchToVoter(
  directory: SeedsDeps['directory'],
  linked: readonly MeshLink[],
): boolean {
  const { members, voters } = directory.configuration();
  if (members.length <= pushedMembersMax || voters.includes(directory.self)) return false;
  return linked.some(({ peerId }) => voters.includes(peerId));
}

/**
 * After a full restart, as of a host with all its containers, members may have swapped addresses. A
 * dial with a peer id then fails, because another key answers. A dial without an id connects to
 * whoever is there, and both sides exchange their current addresses.
 */
async function dialFormerAddresses(deps: SeedsDeps, signal: AbortSignal): Promise<void> {
  const { mesh, directory } = deps;
  const addressesOf = (peer: PeerId): readonly string[] => directory.infoOf(peer).addresses;
  for (let from = 0; ; from += dialsMax) {
    await pause(dialEveryMs, signal);
    if (signal.aborted) return;
    const linked = mesh.links().filter(({ connected }) => connected);
    if (leavesSearchToVoter(directory, linked)) continue;
    const known = [...mesh.addresses(), ...linked.flatMap(({ peerId }) => addressesOf(peerId))];
    const met = new Set(known.map(withoutPeer));
    const left = deps.formerAddresses.filter((address) => !met.has(address));
    if (from >= left.length) from = 0;
    for (const address of left.slice(from, from + dialsMax))
      mesh.dial(address, { timeoutMs: dialTimeoutMs }).catch(() => undefined);
  }
}
