/**
 * What the planner does differently for the newest state of a name
 * (cluster/catalog/replication/positions.ts). Edits may pass that state before any report or proof
 * of it arrives.
 */
import type { PeerId } from '#base/brand.ts';
import type { CopyStatus } from '#base/wire/cluster/node-message.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import type { Action, AllocationTarget } from './action.ts';
import { type CopyState, copyStateOf, isFailing } from './copy-state.ts';
import type { Moment, NodeEvidence } from './observed.ts';
import { type Cluster, type PinCopies, pinCopiesOf } from './pin-copies.ts';
import { planRelease, planTrim } from './trim.ts';

const failedCopy: Omit<CopyStatus, 'cid'> = {
  state: 'failed',
  sinceMs: 0,
  attempts: 1,
  bytesDone: 0,
  bytesTotal: null,
  blocks: 0,
  lastError: null,
};

/** The holder's state for the name as a whole. It moves copies, and never permits a deletion. */
function holderStateOf(pin: PinRecord, node: NodeEvidence, moment: Moment): CopyState {
  const state = copyStateOf(pin, node, moment);
  const head = pin.positions?.head;
  const isUnreported = state.type === 'unknown' && state.cause === 'behind';
  if (head === undefined || !(isUnreported || state.type === 'incomplete')) return state;
  const failingSinceMs = head.failingSinceMs[node.peer];
  if (failingSinceMs === undefined)
    return head.close.includes(node.peer) && !isFailing(state) ? { type: 'vouched' } : state;
  // Each state fails anew, so the grace time runs on from one to the next.
  const sinceMs = state.type === 'incomplete' && isFailing(state) ? state.sinceMs : moment.nowMs;
  const earlierMs = Math.max(0, pin.createdAtMs - failingSinceMs);
  const status = { ...failedCopy, cid: pin.cid };
  return { type: 'incomplete', status, sinceMs: sinceMs - earlierMs };
}

/** The copies by which a pin is placed. For all but a name's newest state, these are its own. */
export const holderCopiesOf = (pin: PinRecord, cluster: Cluster): PinCopies =>
  pinCopiesOf(pin, cluster, holderStateOf);

/** A change of a name's holders applies to whichever state is current when it is committed. */
export function targetOf({ cid, name, allocation, positions }: PinRecord): AllocationTarget {
  const head = positions?.head;
  if (head === undefined) return { cid, expectedVersion: allocation.version };
  return { cid, name, expectedVersion: head.version };
}

/**
 * A name's holder is first committed as *leaving*. The next edit then needs `min` others, and takes
 * it out of the allocation. If no edit comes, the state is trimmed like any other pin.
 */
export function planNameTrim(own: PinCopies, holders: PinCopies): Action | null {
  const { pin } = own;
  if (pin.positions?.head?.leaving !== undefined) return planTrim(own) ?? planRelease(own);
  const trim = planTrim(holders);
  if (trim === null) return planRelease(own);
  const { peers, remove, reason } = trim;
  return { type: 'retire', ...targetOf(pin), peers, remove, reason, during: pin.allocation.reason };
}

/** The holders on which an edit may rely. */
export const stayingPeersOf = ({ allocation, positions }: PinRecord): PeerId[] =>
  allocation.peers.filter((peer) => !positions?.head?.leaving?.peers.includes(peer));
