/**
 * Sorts the copies of a pin by their states (copy-state.ts), for the planner:
 * - `verified`: it counts. A trim may rely on it once it is proved.
 * - `promised`: it does not count yet, and is not replaced. It is being fetched, or has been
 *   unknown for less than the grace time.
 * - `lost`: it is replaced by a repair. It stays in the allocation until others are proved, so a
 *   node that returns finds its copies still wanted.
 */

import type { Ms, PeerId } from '#base/brand.ts';
import type { CopyStatus } from '#base/wire/cluster/node-message.ts';
import { type Fit, fitOf, fits } from '#base/wire/files/pin-rule.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import type { PlacementNode, ReplicationState } from '#cluster/catalog/replication/placements.ts';
import type { LostCode, LostCopy } from './action.ts';
import {
  type CopyState,
  copyStateOf,
  defaultStateOf,
  isChecking,
  isFailing,
  isVerified,
  type UnknownCause,
} from './copy-state.ts';
import type { Move } from './moves.ts';
import { isStoring, type Moment, type NodeView } from './observed.ts';
import { returnOf } from './returning.ts';

export interface Copy {
  readonly peer: PeerId;
  /** null if it is no longer a member. */
  readonly node: NodeView | null;
  readonly state: CopyState;
  readonly worth: 'verified' | 'promised' | 'lost';
  /** How its node suits the pin's rule. */
  readonly fit: Fit;
}

export interface PinCopies {
  readonly pin: PinRecord;
  /** The allocated copies. */
  readonly copies: readonly Copy[];
  readonly verified: readonly PeerId[];
  /** Promised copies that wait only for a check or a report. */
  readonly checking: readonly PeerId[];
  /** Verified and promised ones. */
  readonly counted: readonly PeerId[];
  readonly lost: readonly LostCopy[];
  /** Members that list a copy, complete or not, without being allocated. */
  readonly surplus: readonly NodeView[];
  /** The storing members among those whose copy counts. */
  readonly strays: readonly PeerId[];
  /** The move to one of those members that has returned and is to keep its copy, or null. */
  readonly returning: Move | null;
}

/** The members at one moment. */
export interface Cluster extends Moment {
  readonly nodes: ReadonlyMap<PeerId, NodeView>;
}

export const clusterOf = (nodes: readonly NodeView[], { nowMs, graceMs }: Moment): Cluster => ({
  nodes: new Map(nodes.map((node) => [node.peer, node])),
  nowMs,
  graceMs,
});

export function replicationStateOf({ pin, verified, checking }: PinCopies): ReplicationState {
  if (verified.length >= pin.min) return 'placed';
  return verified.length + checking.length >= pin.min ? 'checking' : 'short';
}

const reportedWithinMs: Ms = 30_000;

const isUnfailedWalk = ({ attempts, lastError, bytesTotal }: CopyStatus): boolean =>
  attempts === 0 && lastError === null && bytesTotal !== null;

/**
 * Whether the pin was complete once, but no running member has it now. The node that added a new
 * pin may not have reported it yet, so a fetch of that must have failed too. A retry reports
 * `fetching`, so the failure shows in its attempts. A node that has the root and has met no failure
 * may only be hashing what it stores, as after a migration.
 */
export function isWithoutCopy({ pin, copies, strays }: PinCopies, wallMs: Ms): boolean {
  const isNew = wallMs - pin.createdAtMs < reportedWithinMs;
  const mayBeWhole = ({ node, state }: Copy): boolean =>
    isVerified(state) ||
    (state.type === 'unknown' && node?.state === 'alive') ||
    (state.type === 'incomplete' && isUnfailedWalk(state.status));
  const isLacking = ({ state }: Copy): boolean =>
    state.type === 'incomplete' && (!isNew || state.status.attempts > 0);
  if (pin.bytes === null || strays.length > 0) return false;
  // Where its rule leaves no other node, nobody is asked to fetch it, so no fetch fails.
  if (copies.length > 0 && copies.every(({ node }) => node === null)) return true;
  return copies.some(isLacking) && !copies.some(mayBeWhole);
}

function lostCodeOf(cause: UnknownCause): LostCode {
  if (cause === 'silent' || cause === 'not-reported') return 'gone';
  return cause === 'doubted' ? 'copy-failed' : 'not-vouching';
}

/** Why the cluster does not rely on this copy, apart from a fetch that fails; or null. */
function nodeLostCode(node: NodeView | null, state: CopyState): LostCode | null {
  if (node === null) return 'not-a-member';
  if (!isStoring(node.role)) return 'role';
  if (node.draining) return 'draining';
  return state.type === 'absent' && state.cause !== null ? lostCodeOf(state.cause) : null;
}

/**
 * Whether a verified copy has been available for the whole grace time. A node that still cannot
 * fetch is then cut off from it, and another node may not be. After a partition heals, every node
 * gets a full grace time to fetch.
 */
const wasAvailable = (pin: PinRecord, cluster: Cluster): boolean =>
  [...cluster.nodes.values()].some(
    (node) => node.steadyForMs >= cluster.graceMs && isVerified(copyStateOf(pin, node, cluster)),
  );

function hasFailedForGood(state: CopyState, pin: PinRecord, cluster: Cluster): boolean {
  if (state.type !== 'incomplete' || !isFailing(state)) return false;
  if (cluster.nowMs - state.sinceMs < cluster.graceMs) return false;
  // If no node has the content, another node would not find it either.
  return state.status.state === 'failed' || wasAvailable(pin, cluster);
}

/** The allocated copies that the cluster relies on and that were re-hashed a moment ago. */
export const provedPeersOf = (pin: PinRecord, cluster: Cluster): PeerId[] =>
  pin.allocation.peers.filter((peer) => {
    const node = cluster.nodes.get(peer);
    if (node === undefined) return false;
    const state = copyStateOf(pin, node, cluster);
    return state.type === 'proved' && nodeLostCode(node, state) === null;
  });

const verifiedNodesOf = (copies: readonly Copy[]): NodeView[] =>
  copies.flatMap(({ worth, node }) => (worth === 'verified' && node !== null ? node : []));

export function pinCopiesOf(
  pin: PinRecord,
  cluster: Cluster,
  stateOf: (pin: PinRecord, node: NodeView, moment: Moment) => CopyState = copyStateOf,
): PinCopies {
  const { peers, reason } = pin.allocation;
  const lost: LostCopy[] = [];
  const copies = peers.map((peer): Copy => {
    const node = cluster.nodes.get(peer) ?? null;
    const state: CopyState =
      node === null ? { type: 'absent', cause: null } : stateOf(pin, node, cluster);
    const failed = hasFailedForGood(state, pin, cluster) ? 'copy-failed' : null;
    const code = nodeLostCode(node, state) ?? failed;
    const fit = node === null ? fits.matching : fitOf(pin.on, node);
    if (code === null)
      return { peer, node, state, fit, worth: isVerified(state) ? 'verified' : 'promised' };
    lost.push({ peer, code, goneForMs: node?.goneForMs ?? null });
    return { peer, node, state, fit, worth: 'lost' };
  });
  const surplus: NodeView[] = [];
  for (const node of cluster.nodes.values())
    if (node.listed.has(pin.cid) && !peers.includes(node.peer)) surplus.push(node);
  const peersOf = (isWanted: (copy: Copy) => boolean): PeerId[] =>
    copies.filter(isWanted).map(({ peer }) => peer);
  return {
    pin,
    copies,
    lost,
    surplus,
    returning:
      surplus.length === 0
        ? null
        : returnOf(pin, { holders: verifiedNodesOf(copies), others: surplus }, cluster),
    strays: surplus
      .filter((node) => isStoring(node.role) && isVerified(copyStateOf(pin, node, cluster)))
      .map(({ peer }) => peer)
      .sort(),
    verified: peersOf(({ worth }) => worth === 'verified'),
    checking: peersOf(({ worth, state }) => worth === 'promised' && isChecking(state, reason)),
    counted: peersOf(({ worth }) => worth !== 'lost'),
  };
}

/** What a node's state means for its resting copies, so that the catalog can count them. */
export function nodeStateOf(node: NodeView, moment: Moment): PlacementNode {
  const state = defaultStateOf(node.claim, moment);
  const lost = nodeLostCode(node, state);
  const unverified = isChecking(state, '') ? 'checking' : 'away';
  const copies = isVerified(state) ? 'verified' : unverified;
  return {
    peer: node.peer,
    name: node.name,
    tags: node.tags,
    zone: node.zone,
    copies: lost === null ? copies : 'lost',
    takesCopies: lost === null && node.state === 'alive' && node.bytesFree !== 0,
  };
}
