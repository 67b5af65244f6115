/**
 * Tracks, pin by pin, which pins lack verified copies. Only those are stored, so in a healthy
 * cluster the set is nearly empty however many pins there are.
 */
import type { CidText } from '../../base/brand.ts';
import type { ReplicationState } from '../plan/copy-state.ts';

export interface UnderReplicatedSet {
  /** null: the pin no longer exists. */
  note(cid: CidText, state: ReplicationState | null): void;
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
  let current = new Unplaced();
  let next: Unplaced | null = null;
  return {
    note: (cid, state) => {
      for (const unplaced of next === null ? [current] : [current, next])
        for (const one of ['checking', 'short'] as const)
          if (state === one) unplaced[one].add(cid);
          else unplaced[one].delete(cid);
    },
    begin: () => {
      next = new Unplaced();
    },
    end: () => {
      current = next ?? current;
      next = null;
    },
    counts: () => ({ checking: current.checking.size, short: current.short.size }),
  };
}
