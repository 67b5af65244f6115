/**
 * Tracks who accuses whom, from each accuser's newest health record. An accusation names the last
 * record of the accused that it covers, so a newer record refutes it. An accusation that names a
 * record far in the future could never be refuted, so it counts only if the accused may have
 * published that record by now.
 */
import type { PeerId } from '#base/brand.ts';

/** The version of a node's health record: its incarnation, and a counter within it. */
export interface Beat {
  readonly incarnation: number;
  readonly beat: number;
}

export const isOlder = (a: Beat, b: Beat): boolean =>
  (a.incarnation - b.incarnation || a.beat - b.beat) < 0;

export interface Accusation extends Beat {
  readonly peer: PeerId;
}

/** This many records may still be in transit; the accused refutes with a higher beat. */
const beatsAheadMax = 64;

/** Whether a node whose newest record here is `known` (0: none) may have published `claimed`. */
export const isCredible = (claimed: Beat, known: Beat): boolean =>
  known.incarnation === 0 ||
  (claimed.incarnation === known.incarnation && claimed.beat <= known.beat + beatsAheadMax);

/** Maximum accusations in one record, so that its size does not grow with the cluster. */
export const accusationsMax = 32;

export interface Accusations {
  /** Replaces this accuser's earlier accusations. */
  replace(accuser: PeerId, accused: readonly Accusation[]): void;
  /** The accusers of `peer` whose accusation is credible and not older than `known`. */
  of(peer: PeerId, known: Beat): PeerId[];
  /** Whether an accuser has seen a health record of `peer`. */
  showThatRan(peer: PeerId): boolean;
  forget(accuser: PeerId): void;
}

/** Indexed by the accused: each record triggers a lookup per member, and few are accused. */
export function createAccusations(): Accusations {
  const byAccuser = new Map<PeerId, readonly Accusation[]>();
  const byAccused = new Map<PeerId, Map<PeerId, Accusation>>();

  function forget(accuser: PeerId): void {
    for (const { peer } of byAccuser.get(accuser) ?? []) {
      const accusers = byAccused.get(peer);
      accusers?.delete(accuser);
      if (accusers?.size === 0) byAccused.delete(peer);
    }
    byAccuser.delete(accuser);
  }

  function replace(accuser: PeerId, accused: readonly Accusation[]): void {
    forget(accuser);
    if (accused.length === 0) return;
    const kept = accused.slice(0, accusationsMax);
    byAccuser.set(accuser, kept);
    for (const one of kept) {
      const accusers = byAccused.get(one.peer) ?? new Map<PeerId, Accusation>();
      byAccused.set(one.peer, accusers);
      const other = accusers.get(accuser);
      if (other === undefined || isOlder(other, one)) accusers.set(accuser, one);
    }
  }

  return {
    replace,
    forget,
    showThatRan: (peer) =>
      [...(byAccused.get(peer)?.values() ?? [])].some(({ incarnation }) => incarnation > 0),
    of: (peer, known) => {
      const accusers = byAccused.get(peer);
      if (accusers === undefined) return [];
      return [...accusers]
        .filter(([, one]) => !isOlder(one, known) && isCredible(one, known))
        .map(([accuser]) => accuser);
    },
  };
}
