/**
 * Combines the catalog with the nodes' reports into the copies of a pin. A copy is verified if its
 * node vouches for it or has proved it in this term, and no challenge has put it in doubt.
 */
import type { LogIndex, Ms, PeerId, Term } from '../../base/brand.ts';
import type { Holder } from '../../catalog/placements.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import { freesSlot, nodeLostCode } from '../plan/copy-state.ts';
import type { CopyView, NodeView } from '../plan/observed.ts';
import { type Copy, doubtedForMs, type Observed, type ObservedNode } from './observed.ts';

/** A copy is deleted only on the strength of proofs that are younger than this. */
const freshMs: Ms = 60_000;

/** These allocations add to a pin that has its minimum already. */
const topUps: ReadonlySet<string> = new Set(['below-max', 'zone']);

export interface Moment {
  readonly observed: Observed;
  readonly term: Term | null;
  readonly nowMs: Ms;
}

function listedView(node: ObservedNode, copy: Copy, { term, nowMs }: Moment): CopyView {
  const { state } = copy.status;
  const isVouchedFor = node.through !== null && state === 'pinned' && copy.doubtedSinceMs === null;
  const provedForMs = term !== null && copy.verifiedTerm === term ? nowMs - copy.verifiedMs : null;
  return {
    peer: node.peerId,
    state,
    stateForMs: nowMs - copy.stateSinceMs,
    verifiedForMs: isVouchedFor ? 0 : provedForMs,
    doubtedForMs: doubtedForMs(copy, node.steadySinceMs),
    isAssumed: node.byException && copy.doubtedSinceMs === null && state === 'pinned',
  };
}

/** Whether the node has yet to report on this allocation. */
const isBehind = (through: LogIndex | null, { allocation }: PinRecord): boolean =>
  through !== null && through < allocation.version;

function unlistedView({ peerId: peer, through }: ObservedNode, pin: PinRecord): CopyView {
  const { reliesOn, reason } = pin.allocation;
  const isUnknown = isBehind(through, pin) && !reliesOn.includes(peer);
  return {
    peer,
    state: isUnknown && !topUps.has(reason) ? 'queued' : 'pinned',
    stateForMs: 0,
    verifiedForMs: through === null || isUnknown ? null : 0,
    doubtedForMs: null,
    isAssumed: true,
  };
}

export function copyViewsOf(pin: PinRecord, moment: Moment): CopyView[] {
  const views: CopyView[] = [];
  for (const node of moment.observed.nodes()) {
    const copy = node.pins.get(pin.cid);
    if (copy !== undefined) views.push(listedView(node, copy, moment));
    else if (node.byException && pin.allocation.peers.includes(node.peerId))
      views.push(unlistedView(node, pin));
  }
  return views;
}

/** An allocated node that has yet to report on the pin's newest allocation, or null. */
export const awaitedPeerOf = (pin: PinRecord, observed: Observed): PeerId | null =>
  pin.allocation.peers.find((peer) => isBehind(observed.node(peer)?.through ?? null, pin)) ?? null;

/** Whether the copy has passed a challenge of this leader a moment ago. */
export function isFreshlyProved(pin: PinRecord, peer: PeerId, moment: Moment): boolean {
  const copy = moment.observed.copy(pin.cid, peer);
  if (copy === null || moment.term === null || copy.verifiedTerm !== moment.term) return false;
  return moment.nowMs - copy.verifiedMs < freshMs;
}

/** What a node's state means for the copies that it has not listed. */
export function holderOf(view: NodeView, observed: Observed, repairGraceMs: Ms): Holder {
  const { peer, zone, state } = view;
  const node = observed.node(peer);
  const lost = nodeLostCode(view, repairGraceMs);
  const copies = (): Holder['copies'] => {
    if (lost !== null) return 'lost';
    if (state === 'alive')
      return node?.byException && node.through === null ? 'checking' : 'verified';
    return state === 'suspect' && !node?.complete ? 'checking' : 'away';
  };
  return {
    peer,
    zone,
    copies: copies(),
    keepsSlot: lost === null || !freesSlot(lost),
    takesCopies: lost === null && state === 'alive' && view.bytesFree !== 0,
  };
}
