/**
 * The rules that tell the cluster's own snapshots from those of an abandoned history: an epoch that
 * was given up, or the time after the image to which a data folder was set back. Within one history
 * the log never goes back, so what lies beyond a position that a leader confirms later is
 * abandoned.
 */
import type { PackId, SnapshotId } from './layout.ts';
import type { Position } from './snapshots.ts';

export const comparePositions = (a: Position, b: Position): number =>
  a.epochNumber - b.epochNumber || a.index - b.index;

export const isBeyond = (position: Position | null, other: Position): boolean =>
  position !== null && comparePositions(position, other) > 0;

export interface Placed {
  readonly id: SnapshotId;
  /** null if it is lost. */
  readonly position: Position | null;
  readonly linearizable: boolean;
}

/**
 * The snapshot that is dated last among those that are dated after `one` and lie before it in the
 * log. Either `one` is abandoned, or a clock was wrong. `all` is in the order of the ids.
 */
export const rivalOf = <T extends Placed>(one: Placed, all: readonly T[]): T | undefined =>
  all.findLast(
    ({ id, position, linearizable }) =>
      id > one.id && linearizable && position !== null && isBeyond(one.position, position),
  );

export interface Written {
  readonly generation: number;
  /** The packs that it lists, and that are not lost by now. Empty if its manifest was remade. */
  readonly packs: readonly PackId[];
}

/** Whether the target's growth shows, without a clock, that `later` was written after `earlier`. */
export function isWrittenAfter(later: Written, earlier: Written): boolean {
  if (later.generation !== earlier.generation) return later.generation > earlier.generation;
  const seen = new Set(later.packs);
  const { length } = earlier.packs;
  return length > 0 && length < seen.size && earlier.packs.every((pack) => seen.has(pack));
}

export interface Listing extends Pick<Placed, 'id' | 'position'> {
  readonly isFull: boolean;
  readonly isAbandoned: boolean;
}

export interface ClusterView {
  readonly position: Position;
  /** The last snapshot that it has recorded for this target, or null. */
  readonly recorded: SnapshotId | null;
}

/**
 * Whether the running cluster contradicts the snapshot that a restore would take, which is the
 * first of `snapshots` that is not abandoned. Limited and incomplete ones may follow the recorded
 * one, because those are not recorded.
 */
export function isDisputed(snapshots: readonly Listing[], cluster: ClusterView): boolean {
  const live = snapshots.filter(({ isAbandoned }) => !isAbandoned);
  if (isBeyond(live[0]?.position ?? null, cluster.position)) return true;
  const recorded = snapshots.find(({ id }) => id === cluster.recorded);
  if (recorded === undefined) return false;
  return recorded.isAbandoned || live.slice(0, live.indexOf(recorded)).some(({ isFull }) => isFull);
}
