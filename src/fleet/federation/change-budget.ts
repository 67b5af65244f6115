/**
 * Limits the writes of one shared round. The pins that ipfs-cluster lacks have their own limit, so
 * they never wait behind changes to the pins that it has, such as the moves after a restore.
 */
import type { CidText } from '#base/brand.ts';

export interface ChangeBudgetDeps {
  /** The limit for each of the two kinds. */
  readonly changesMax: number;
  /** False while the pin's last change is too recent to try another. */
  readonly isDue: (cid: CidText) => boolean;
  /** Whether the round should end without further writes. */
  readonly isCutShort: () => boolean;
  readonly onChange: (cid: CidText) => void;
}

export function createChangeBudget(deps: ChangeBudgetDeps) {
  const used = { adds: 0, changes: 0 };
  const deferred = new Set<CidText>();

  function take(kind: keyof typeof used, cid: CidText): boolean {
    if (!deps.isDue(cid)) return false;
    if (used[kind] >= deps.changesMax || deps.isCutShort()) {
      deferred.add(cid);
      return false;
    }
    used[kind] += 1;
    deps.onChange(cid);
    return true;
  }

  return {
    mayAdd: (cid: CidText): boolean => take('adds', cid),
    mayChange: (cid: CidText): boolean => take('changes', cid),
    /** The pins that were due, and that the round had no room for. */
    deferred: deferred as ReadonlySet<CidText>,
    isUsed: (): boolean => used.adds + used.changes > 0,
  };
}
