/**
 * Spreads the adds of one node over the takers in proportion to their weights, so that a burst
 * leaves nothing to rebalance. The adding node has the blocks already. So it goes first, until it
 * is ahead by about half of what would start a move (balance.ts).
 */
import type { PeerId } from '#base/brand.ts';
import type { Taker } from '#base/wire/cluster/node-message.ts';
import { gapMax, gapShare, notableBytesOf, worthBytesMax } from './balance.ts';
import { weightOf } from './placement.ts';

export interface AddShares {
  /** Forgets the nodes that take no copies now. Those that are new start level with the last. */
  setTakers(takers: readonly Taker[]): void;
  /** The higher a taker's score, the sooner it gets content of this size. */
  scoreOf(taker: Taker, bytes: number): number;
  /** Counts these bytes as given to the taker. The returned function takes them back. */
  give(taker: Taker, bytes: number): () => void;
}

export function createAddShares(self: PeerId): AddShares {
  /** The bytes given to each taker, divided by its weight at the time. */
  let loads = new Map<PeerId, number>();

  function add(peer: PeerId, load: number): void {
    const before = loads.get(peer);
    if (before !== undefined) loads.set(peer, before + load);
  }

  return {
    setTakers: (takers) => {
      if (takers.length === 0) return;
      const known = takers.flatMap(({ peer }) => loads.get(peer) ?? []);
      const least = known.length === 0 ? 0 : Math.min(...known);
      loads = new Map(takers.map(({ peer }) => [peer, loads.get(peer) ?? least]));
    },
    scoreOf: (taker, bytes) => {
      const load = loads.get(taker.peer) ?? 0;
      if (taker.peer !== self) return -load;
      const leadBytes = Math.max(notableBytesOf(taker.bytesFree), Math.min(bytes, worthBytesMax));
      return Math.max(leadBytes / weightOf(taker), Math.min(gapShare * load, gapMax) / 2) - load;
    },
    give: (taker, bytes) => {
      const load = Math.max(1, bytes) / weightOf(taker);
      add(taker.peer, load);
      return () => add(taker.peer, -load);
    },
  };
}
