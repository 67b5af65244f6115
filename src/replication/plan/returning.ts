/**
 * A node that was away for longer than the grace time has had its copies replaced. If it returns
 * emptier than their new holders, rebalancing would send it as many bytes again. So it keeps such a
 * copy, and one of the holders gives up its own.
 */

import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { mayMove } from '#cluster/catalog/replication/placements.ts';
import { defaultStateOf, isChecking, isVerified } from './copy-state.ts';
import type { Move } from './moves.ts';
import { isNearlyFull, isStoring, type Moment, type NodeView } from './observed.ts';

const fillOf = ({ bytesStored, bytesFree }: NodeView): number =>
  bytesStored / Math.max(1, bytesStored + (bytesFree ?? 0));

function isBack(node: NodeView, { cid, allocation }: PinRecord, moment: Moment): boolean {
  const isFit = isStoring(node.role) && !node.draining && !node.flapping && !isNearlyFull(node);
  if (!isFit || node.state !== 'alive' || allocation.version > node.returnedAtIndex) return false;
  const state = defaultStateOf(node.claim, moment);
  const isWhole = node.listed.get(cid)?.status.state === 'pinned';
  return isWhole && (isVerified(state) || isChecking(state, allocation.reason));
}

/** `holders` are the pin's verified copies, and `others` the nodes that list one besides. */
export function returnOf(
  pin: PinRecord,
  { holders, others }: { holders: readonly NodeView[]; others: readonly NodeView[] },
  moment: Moment,
): Move | null {
  const { peers, reason } = pin.allocation;
  if (reason !== 'above-max' || holders.length !== pin.max || peers.length !== pin.max) return null;
  for (const to of others.filter((node) => isBack(node, pin, moment))) {
    const givers = holders.filter(
      (from) => fillOf(from) > fillOf(to) && mayMove(pin.on, holders, { from, to }),
    );
    // Reports show a move much later, so always choosing the fullest node would empty it.
    const from = givers[pin.cid.charCodeAt(pin.cid.length - 2) % givers.length];
    if (from !== undefined) return { from: from.peer, to: to.peer };
  }
  return null;
}
