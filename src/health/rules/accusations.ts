/**
 * Who accuses whom, as told in the newest health record of each accuser. An accusation names the
 * record of the accused up to which it holds: a newer record of the accused voids it. A word that
 * the accused never said could not be voided, so only those count that it may have said by now.
 */
import type { PeerId } from '../../base/brand.ts';

/** One word of a node about itself: which run of it, and the how-manieth word of that run. */
export interface Beat {
  readonly incarnation: number;
  readonly beat: number;
}

export const isOlder = (a: Beat, b: Beat): boolean =>
  (a.incarnation - b.incarnation || a.beat - b.beat) < 0;

export interface Accusation extends Beat {
  readonly peer: PeerId;
}

/** So many records may be on their way here; the accused answers above any of them. */
const beatsAheadMax = 64;

/** Whether `said` may be a word of whom `known` is the newest word here; 0: none came yet. */
export const isCredible = (said: Beat, known: Beat): boolean =>
  known.incarnation === 0 ||
  (said.incarnation === known.incarnation && said.beat <= known.beat + beatsAheadMax);

/** Accusations in one record: its size does not grow with the cluster. */
export const accusationsMax = 32;

export interface Accusations {
  /** Replaces what this accuser said before. */
  say(accuser: PeerId, accused: readonly Accusation[]): void;
  /** Accusers of `peer` whose word is credible and no older than `known`, its newest word here. */
  of(peer: PeerId, known: Beat): PeerId[];
  forget(accuser: PeerId): void;
}

/** Kept by the accused: with each record every member is asked for, and hardly any is accused. */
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

  function say(accuser: PeerId, accused: readonly Accusation[]): void {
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
    say,
    forget,
    of: (peer, known) =>
      [...(byAccused.get(peer) ?? [])]
        .filter(([, one]) => !isOlder(one, known) && isCredible(one, known))
        .map(([accuser]) => accuser),
  };
}
