/**
 * How many pins have their proved copies, kept up to date pin by pin. Only those that haven't are
 * remembered: in a healthy cluster that is next to nothing, however many pins there are.
 */
import type { CidText } from '../../base/brand.ts';
import type { ReplicationState } from '../plan/copy-state.ts';

export interface UnderReplicatedSet {
  /** null: it is no pin any more. */
  note(cid: CidText, place: ReplicationState | null): void;
  /** All pins will be noted now; once they are, nothing that was noted before counts. */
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
