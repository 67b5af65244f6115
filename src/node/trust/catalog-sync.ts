/**
 * When the catalog is looked through for what bears on standing: as long as it holds more than the
 * last look that came to its end. So what came with a snapshot counts without another entry, and a
 * look that failed is made up for; a catalog that doesn't move is left alone.
 */
import type { LogIndex, Ms } from '../../base/brand.ts';
import { createMutex } from '../../system/mutex.ts';
import { createReconcileLoop } from '../../system/reconcile-loop.ts';

/** Applied entries are looked through at most this often. */
const apartMs: Ms = 200;
/** Nobody tells of a snapshot, or that what failed would work now. */
const periodMs: Ms = 1000;

export interface CatalogSync {
  start(): void;
  /** No further ones; one that is under way may wait for hosts that are gone, so nobody waits. */
  stop(): void;
  /** Entries were applied: there may be something among them. */
  trigger(): void;
  /** Looks now, after those that were asked for before; throws when it fails. */
  now(): Promise<void>;
}

export interface CatalogSyncDeps {
  readonly appliedIndex: () => LogIndex;
  readonly look: () => Promise<void>;
  readonly onFailure: (error: unknown) => void;
}

export function createCatalogSync(deps: CatalogSyncDeps): CatalogSync {
  /** Everything up to here was taken over. */
  let lookedTo: LogIndex = 0;
  const exclusive = createMutex();

  async function look(): Promise<void> {
    const index = deps.appliedIndex();
    // Nothing was applied yet, so there is nothing; asking would start a reader for it.
    if (index === 0) return;
    await deps.look();
    lookedTo = index;
  }

  /** One after the other, in the order of what was applied. */
  function now(): Promise<void> {
    return exclusive(look);
  }

  const rounds = createReconcileLoop({
    periodMs,
    gatherMs: apartMs,
    apartMs,
    onFailure: deps.onFailure,
    run: async () => {
      if (deps.appliedIndex() !== lookedTo) await now();
      return 0;
    },
  });
  return {
    start: rounds.start,
    stop: () => void rounds.stop(),
    trigger: rounds.trigger,
    now,
  };
}
