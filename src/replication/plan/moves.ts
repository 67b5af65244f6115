/**
 * A move adds a copy on one node and, once that is verified, trims the copy on another. The
 * allocation's reason names both nodes, so any later leader finishes or undoes it.
 */
import type { PeerId, Term } from '#base/brand.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';

export interface Move {
  readonly from: PeerId;
  readonly to: PeerId;
}

export const moveReason = ({ from, to }: Move): string => `move ${from} ${to}`;

/** The move that the pin's allocation is in the middle of, or null. */
export function moveOf({ allocation, max }: PinRecord): Move | null {
  const [word, from, to] = allocation.reason.split(' ');
  if (word !== 'move' || from === undefined || to === undefined) return null;
  return allocation.peers.length > max ? { from, to } : null;
}

/** Whether the pin's last change undid a move in this term. */
export const hasFailedMove = ({ allocation }: PinRecord, term: Term): boolean =>
  allocation.reason === 'move-failed' && allocation.term === term;

/** A reason has room for three peers. Further stand-ins are trimmed like any other copy. */
export const standInReason = (peers: readonly PeerId[]): string =>
  ['stand-in', ...peers.slice(0, 3)].join(' ');

/** The holders that were added for an edit, in place of some that did not take it. */
export function standInsOf({ allocation }: PinRecord): PeerId[] {
  const [word, ...peers] = allocation.reason.split(' ');
  return word === 'stand-in' ? peers : [];
}
