/**
 * A placement is a set of allocated peers with a minimum and a maximum of copies, and a rule. Pins
 * with the same placement fare alike when a node fails or drains, so the catalog counts them
 * (placement-counts.ts). Totals over all pins then cost one row per placement.
 */
import { z } from 'zod';
import type { PeerId } from '#base/brand.ts';
import { fitOf, fits, matches, type Rule, type Tagged } from '#base/wire/files/pin-rule.ts';

export interface Placement {
  readonly peers: readonly PeerId[];
  readonly min: number;
  readonly max: number;
  readonly on?: Rule | undefined;
}

export const taggedSchema = z.object({
  peer: z.string(),
  name: z.string(),
  tags: z.record(z.string(), z.string()),
});

/** What a member's state means for all copies that are allocated to it. */
export const nodeStateSchema = taggedSchema.extend({
  zone: z.string(),
  /** `away` copies count until the repair grace period ends, and `lost` ones no longer do. */
  copies: z.enum(['verified', 'checking', 'away', 'lost']),
  takesCopies: z.boolean(),
});
export type PlacementNode = z.infer<typeof nodeStateSchema>;
export type NodeStates = ReadonlyMap<PeerId, PlacementNode>;

export const statesByPeer = (list: readonly PlacementNode[]): NodeStates =>
  new Map(list.map((node) => [node.peer, node]));

/** `checking`: short, unless the copies that are still being checked pass. */
export type ReplicationState = 'placed' | 'checking' | 'short';

const countOf = (
  { peers }: Placement,
  nodeStates: NodeStates,
  copies: PlacementNode['copies'],
): number => peers.filter((peer) => (nodeStates.get(peer)?.copies ?? 'lost') === copies).length;

/** The state of a pin with this placement, unless a holder reports an exception for it. */
export function expectedStateOf(placement: Placement, nodeStates: NodeStates): ReplicationState {
  const verified = countOf(placement, nodeStates, 'verified');
  if (verified >= placement.min) return 'placed';
  return verified + countOf(placement, nodeStates, 'checking') >= placement.min
    ? 'checking'
    : 'short';
}

/** The allocated copies that are not lost. */
export const standingOf = (placement: Placement, nodeStates: NodeStates): number =>
  placement.peers.length - countOf(placement, nodeStates, 'lost');

/** Whether the planner may want to change this placement, and some node could take part. */
export function isUnsettled(placement: Placement, nodeStates: NodeStates): boolean {
  const { peers, max, on } = placement;
  const own = peers.flatMap((peer) => nodeStates.get(peer) ?? []);
  if (peers.length > max || !own.every((node) => matches(on, node))) return true;
  const lacksCopies = standingOf(placement, nodeStates) < max;
  const zones = new Set(own.map(({ zone }) => zone));
  if (!lacksCopies && zones.size === peers.length && !on?.length) return false;
  const hasUnnamed = own.some((node) => fitOf(on, node) !== fits.named);
  for (const node of nodeStates.values()) {
    if (!node.takesCopies || peers.includes(node.peer)) continue;
    const fit = fitOf(on, node);
    const spreads = zones.size < peers.length && !zones.has(node.zone);
    if (fit !== fits.outside && (lacksCopies || spreads)) return true;
    if (fit === fits.named && hasUnnamed) return true;
  }
  return false;
}

/** Whether a copy is outside the pin's rule, and too few nodes match the rule for it to go. */
export function isStuckOutside({ peers, min, on }: Placement, nodeStates: NodeStates): boolean {
  if (on === undefined) return false;
  const standing = [...nodeStates.values()].filter(({ copies }) => copies !== 'lost');
  const isOutside = standing.some((node) => peers.includes(node.peer) && !matches(on, node));
  return isOutside && standing.filter((node) => matches(on, node)).length < min;
}

export interface Site extends Tagged {
  readonly peer: PeerId;
  readonly zone: string;
}

/** Whether a pin's copy may move between two nodes: its rule and its zones must not suffer. */
export function mayMove(
  on: Rule | undefined,
  holders: readonly Site[],
  { from, to }: { readonly from: Site; readonly to: Site },
): boolean {
  if (holders.some(({ peer }) => peer === to.peer)) return false;
  const othersIn = (zone: string): number =>
    holders.filter((one) => one.zone === zone && one.peer !== from.peer).length;
  const fitsAsWell = fitOf(on, to) >= Math.max(fits.matching, fitOf(on, from));
  return fitsAsWell && othersIn(to.zone) <= othersIn(from.zone);
}

/** No copy moves to even out fewer bytes than this, unless its nodes are small. */
export const notableBytesMax = 2 ** 24;
