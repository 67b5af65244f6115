/**
 * Decides which copies move so that the nodes' fills become equal. A node's fill is its stored
 * bytes over its capacity, which is those plus its free bytes.
 *
 * Invariant: every move lowers the sum of stored² / capacity over the nodes. That sum is least when
 * the fills are equal, so no sequence of moves returns to an earlier state.
 */
import type { CidText, PeerId, Term } from '#base/brand.ts';
import type { CopySize } from '#base/wire/cluster/node-message.ts';
import { mayMove, notableBytesMax } from '#cluster/catalog/replication/placements.ts';
import { flowsBetween, type Level } from '#cluster/catalog/replication/query-movable.ts';
import { hasFailedMove, type Move } from './moves.ts';
import { isNearlyFull, type NodeView } from './observed.ts';
import type { PinCopies } from './pin-copies.ts';

/** Two nodes are uneven if their fills differ by a tenth of the mean fill, or by three points. */
export const gapShare = 0.1;
export const gapMax = 0.03;
/** Once copies move, they go on until this share of the gap is left, so an add starts nothing. */
const closeShare = 1 / 4;
/** Fewer average copies than this are not worth moving, unless they reach `worthBytesMax`. */
const copiesMin = 2;
export const worthBytesMax = 2 ** 30;
/** Up to this many moves cost little, however small the copies are. */
export const fewMoves = 2000;

/** Fewer bytes than this make no difference to a node of that capacity. */
export const notableBytesOf = (capacity: number, most = notableBytesMax): number =>
  Math.min(most, capacity / 200);

/**
 * `uneven`: between any two nodes that are uneven. `shares`: among the nodes that were uneven at
 * first, from those above the mean fill to those below it, which moves no byte twice.
 */
export type Aim = 'uneven' | 'shares';

interface Tank {
  readonly node: NodeView;
  readonly capacity: number;
  readonly takes: boolean;
  stored: number;
}

export interface Balance {
  /** Whether any two nodes were uneven at first. */
  isUneven(): boolean;
  /** The nodes that may give and take, as of the moves that were chosen so far. */
  levels(aim: Aim): Level[];
  /** About how many bytes are still to move. */
  bytesLeft(): number;
  /** The holders that could give this pin away; none unless all its copies are verified. */
  giversOf(states: PinCopies, levels: readonly Level[]): PeerId[];
  /** Chooses the pin's move and counts it as made. `sizes` are by giver. */
  choose(
    states: PinCopies,
    how: { aim: Aim; levels: readonly Level[]; sizes: ReadonlyMap<PeerId, CopySize> },
  ): (Move & CopySize) | null;
}

export interface BalanceInput {
  /** The nodes that hold copies and vouch for them. */
  readonly nodes: readonly NodeView[];
  readonly takes: (node: NodeView) => boolean;
  /** The number of allocated copies. */
  readonly copies: number;
  /** The same by node. Without it, no copy is too small to move. */
  readonly copiesOn?: Readonly<Record<PeerId, number>>;
  readonly term: Term;
  /** Replaces `notableBytesMax`. */
  readonly notableBytes?: number;
  /** Whether the pin may move although its last move failed in this term. */
  readonly mayRetry?: (cid: CidText) => boolean;
}

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);
const fillOf = ({ stored, capacity }: Tank): number => stored / capacity;

export function createBalance(input: BalanceInput): Balance {
  const { nodes, takes, copies, copiesOn, term, notableBytes, mayRetry } = input;
  const all = nodes.map((node): Tank => {
    const capacity = Math.max(1, node.bytesStored + (node.bytesFree ?? 0));
    return { node, capacity, takes: takes(node), stored: node.bytesStored };
  });
  const tanks = new Map(all.map((tank) => [tank.node.peer, tank]));
  const stored = sum(all.map((tank) => tank.stored));
  // The free space of a node that takes nothing raises nobody's share.
  const room = sum(all.map((tank) => (tank.takes ? tank.capacity : 0)));
  const mean = stored / Math.max(1, room + sum(all.map((tank) => (tank.takes ? 0 : tank.stored))));
  const gap = Math.min(gapShare * mean, gapMax);
  const worthBytes = Math.min(worthBytesMax, (copiesMin * stored) / Math.max(1, copies));
  const surplusOf = (tank: Tank): number => tank.stored - mean * tank.capacity;

  function levelOf(tank: Tank, aim: Aim): Level {
    const { peer, name, tags, zone } = tank.node;
    const fill = fillOf(tank);
    const site = { peer, name, tags, zone };
    if (aim === 'shares') {
      const givesBelow = givers.has(peer) && fill > mean ? fill - closeShare * gap : null;
      return { ...site, givesBelow, takesAt: takers.has(peer) && fill < mean ? fill : null };
    }
    // The two nodes would still be in this order after `marginBytes` had moved between them.
    const marginBytes = Math.max(worthBytes, notableBytesOf(tank.capacity, notableBytes));
    const margin = Math.max(gap / 2, marginBytes / tank.capacity);
    const givesBelow = fill - (isNearlyFull(tank.node) ? gap / 2 : margin);
    return { ...site, givesBelow, takesAt: tank.takes ? fill + margin : null };
  }

  const first = all.map((tank) => levelOf(tank, 'uneven'));
  const peersWhere = (isWanted: (level: Level) => boolean): Set<PeerId> =>
    new Set(first.filter(isWanted).map(({ peer }) => peer));
  const givers = peersWhere((from) => first.some((to) => flowsBetween(from, to)));
  const takers = peersWhere((to) => first.some((from) => flowsBetween(from, to)));

  /** The bytes by which these nodes are above the mean fill, or with -1 below it. */
  const distanceOf = (peers: ReadonlySet<PeerId>, sign: 1 | -1): number =>
    sum(all.map((tank) => (peers.has(tank.node.peer) ? Math.max(0, sign * surplusOf(tank)) : 0)));

  function routesOf({ pin, verified }: PinCopies, levels: readonly Level[]): Move[] {
    const holders = levels.filter(({ peer }) => verified.includes(peer));
    const isResting = holders.length === pin.max && pin.allocation.peers.length === pin.max;
    if (!isResting || (hasFailedMove(pin, term) && !mayRetry?.(pin.cid))) return [];
    return holders.flatMap((from) =>
      levels
        .filter((to) => flowsBetween(from, to) && mayMove(pin.on, holders, { from, to }))
        .map((to) => ({ from: from.peer, to: to.peer })),
    );
  }

  /**
   * Whether all of the giver's copies, were they this small, would not close half of the gap. Then
   * large pins are its cause, and thousands of moves would change little.
   */
  function isTooSmall(from: Tank, to: Tank, ownBytes: number): boolean {
    const count = copiesOn?.[from.node.peer] ?? 0;
    if (count <= fewMoves || isNearlyFull(from.node)) return false;
    const levellingBytes = (fillOf(from) - fillOf(to)) / (1 / from.capacity + 1 / to.capacity);
    return ownBytes * count < levellingBytes / 2;
  }

  function helps(from: Tank, to: Tank, { bytes, ownBytes }: CopySize, aim: Aim): boolean {
    if (
      isNearlyFull({ bytesStored: to.stored + bytes, bytesFree: to.capacity - to.stored - bytes })
    )
      return false;
    if (isTooSmall(from, to, ownBytes)) return false;
    if (aim === 'shares' && (ownBytes > 2 * surplusOf(from) || bytes > -2 * surplusOf(to)))
      return false;
    const gained = (ownBytes * (2 * from.stored - ownBytes)) / from.capacity;
    const cost = (bytes * (2 * to.stored + bytes)) / to.capacity;
    // A move that merely swaps two fills would be undone by the next change of free space.
    return gained - cost > (ownBytes * closeShare * gap) / 2;
  }

  return {
    isUneven: () => givers.size > 0,
    levels: (aim) => all.map((tank) => levelOf(tank, aim)),
    bytesLeft: () => Math.min(distanceOf(givers, 1), distanceOf(takers, -1)),
    giversOf: (states, levels) => [...new Set(routesOf(states, levels).map(({ from }) => from))],
    choose: (states, { aim, levels, sizes }) => {
      let best: { from: Tank; to: Tank; size: CopySize; slope: number } | null = null;
      for (const route of routesOf(states, levels)) {
        const from = tanks.get(route.from);
        const to = tanks.get(route.to);
        const size = sizes.get(route.from);
        if (from === undefined || to === undefined || size === undefined) continue;
        const slope = fillOf(from) - fillOf(to);
        if (slope > (best?.slope ?? 0) && helps(from, to, size, aim))
          best = { from, to, size, slope };
      }
      if (best === null) return null;
      best.from.stored -= best.size.ownBytes;
      best.to.stored += best.size.bytes;
      return { from: best.from.node.peer, to: best.to.node.peer, ...best.size };
    },
  };
}
