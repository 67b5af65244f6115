/**
 * The first allocation of added content, which the adding node commits in one entry with the pin.
 * The leader says which nodes take copies (leader/leader.ts), and the adding node chooses among
 * them by the planner's rule, with scores that keep its adds even (add-shares.ts). The leader then
 * plans the pin like any other, and so corrects a choice that has become wrong. A first allocation
 * only adds copies, so a stale one loses nothing.
 */
import type { CidText, PeerId, Term } from '#base/brand.ts';
import type { CommandOf, CommandResult } from '#base/wire/cluster/command.ts';
import type { Taker } from '#base/wire/cluster/node-message.ts';
import { matches, type Tagged } from '#base/wire/files/pin-rule.ts';
import type { Copies } from '#cluster/catalog/pins/pin-request.ts';
import { bytesOn, chooseByScore, type PlacementRequest } from './placement.ts';

export interface FirstCopies extends Copies, Pick<PlacementRequest, 'on' | 'predecessor'> {
  readonly bytes: number;
  /** Nodes that have the content or have made room for it. */
  readonly holders: readonly PeerId[];
  /** These nodes are taken before others. */
  readonly preferred: readonly PeerId[];
  readonly scoreOf: (taker: Taker) => number;
}

/** Up to `max` nodes, or none if fewer than `min` have room. The leader then finds out why. */
export function firstPeersOf(takers: readonly (Taker & Tagged)[], wanted: FirstCopies): PeerId[] {
  const request = { ...wanted, strays: new Set(wanted.holders) };
  const fitting = takers.filter(
    (taker) => matches(wanted.on, taker) && taker.bytesFree >= bytesOn(taker.peer, request),
  );
  const choice = { ...wanted, strays: new Set(wanted.preferred), count: wanted.max, zones: [] };
  const peers = chooseByScore(fitting, choice, wanted.scoreOf);
  return peers.length >= wanted.min ? peers : [];
}

/** `term`: that of the leader which named the takers. */
export const firstAllocation = (
  cid: CidText,
  peers: readonly PeerId[],
  term: Term,
): CommandOf<'allocation.set'> => ({
  type: 'allocation.set',
  cid,
  peers: [...peers],
  expectedVersion: 0,
  reliesOn: [],
  term,
  reason: 'new-pin',
});

/**
 * Whether an add's entry failed only for its allocation: the pin has one already, the cluster is
 * paused, or a node has changed its role. The add is then proposed without one.
 */
export const isAllocationRefused = (result: CommandResult): boolean =>
  !result.ok && /^command \d+ of the batch \(allocation\.set\)/.test(result.detail);
