/**
 * Tracks, pin by pin, which pins lack verified copies. Only those are stored, so in a healthy
 * cluster the set is nearly empty however many pins there are.
 */
import type { CidText } from '../../base/brand.ts';
import type { ReplicationState } from '../plan/copy-state.ts';

export interface UnderReplicatedSet {
  /** null: the pin no longer exists. */
  note(cid: CidText, place: ReplicationState | null): void;
  /** Begins a full scan. At `end`, its results replace everything noted before. */
  begin(): void;
  end(): void;
  counts(): { readonly checking: number; readonly short: number };
}

class Unplaced {
  readonly checking = new Set<CidText>();
  readonly short = new Set<CidText>();
}

export function createUnderReplicatedSet(): UnderReplicatedSet {
  let told = new Unplaced();
  let next: Unplaced | null = null;
  return {
    note: (cid, place) => {
      for (const unplaced of next === null ? [told] : [told, next])
        for (const one of ['checking', 'short'] as const)
          if (place === one) unplaced[one].add(cid);
          else unplaced[one].delete(cid);
    },
    begin: () => {
      next = new Unplaced();
    },
    end: () => {
      told = next ?? told;
      next = null;
    },
    counts: () => ({ checking: told.checking.size, short: told.short.size }),
  };
}
