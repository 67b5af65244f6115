/**
 * A placement is a set of allocated peers with a minimum and a maximum of copies. Pins with the
 * same placement fare alike when a node fails or drains, so the catalog counts them
 * (placement-counts.ts). Totals over all pins then cost one row per placement.
 */
import { z } from 'zod';
import type { PeerId } from '../base/brand.ts';

export interface Placement {
  readonly peers: readonly PeerId[];
  readonly min: number;
  readonly max: number;
}

/** What a member's state means for all copies that are allocated to it. */
export const holderSchema = z.object({
  peer: z.string(),
  zone: z.string(),
  /** `away` copies count until the repair grace period ends, and `lost` ones no longer do. */
  copies: z.enum(['verified', 'checking', 'away', 'lost']),
  /** False if its copies are replaced up to the maximum, not only up to the minimum. */
  keepsSlot: z.boolean(),
  takesCopies: z.boolean(),
});
export type Holder = z.infer<typeof holderSchema>;
export type Holders = ReadonlyMap<PeerId, Holder>;

export const holdersOf = (list: readonly Holder[]): Holders =>
  new Map(list.map((holder) => [holder.peer, holder]));

/** `checking`: short, unless the copies that are still being checked pass. */
export type ReplicationState = 'placed' | 'checking' | 'short';

const countOf = ({ peers }: Placement, holders: Holders, copies: Holder['copies']): number =>
  peers.filter((peer) => (holders.get(peer)?.copies ?? 'lost') === copies).length;

/** The state of a pin with this placement, unless a holder reports an exception for it. */
export function expectedStateOf(placement: Placement, holders: Holders): ReplicationState {
  const verified = countOf(placement, holders, 'verified');
  if (verified >= placement.min) return 'placed';
  return verified + countOf(placement, holders, 'checking') >= placement.min ? 'checking' : 'short';
}

/** The allocated copies that are not lost. */
export const standingOf = (placement: Placement, holders: Holders): number =>
  placement.peers.length - countOf(placement, holders, 'lost');

/** Whether the planner may want to change this placement, and some node could take part. */
export function isUnsettled(placement: Placement, holders: Holders): boolean {
  const { peers, min, max } = placement;
  if (peers.length > max) return true;
  const slots = peers.filter((peer) => holders.get(peer)?.keepsSlot).length;
  const lacksCopies = standingOf(placement, holders) < min || slots < max;
  const zones = new Set(peers.map((peer) => holders.get(peer)?.zone));
  if (!lacksCopies && zones.size === peers.length) return false;
  for (const { peer, zone, takesCopies } of holders.values())
    if (takesCopies && !peers.includes(peer) && (lacksCopies || !zones.has(zone))) return true;
  return false;
}
