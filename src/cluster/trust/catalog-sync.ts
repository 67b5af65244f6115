/**
 * Schedules the re-reading of certificates, revocations and network keys. A sync runs whenever the
 * control index differs from that of the last successful one. So the contents of a snapshot take
 * effect without a further entry, a failed sync is retried, and an unchanged catalog is not read.
 */
import type { LogIndex, Ms } from '#base/brand.ts';
import { createMutex } from '#base/system/mutex.ts';
import { createReconcileLoop } from '#base/system/reconcile-loop.ts';

/** The minimum interval between two syncs. */
const apartMs: Ms = 200;
/** The poll interval. Nothing signals an installed snapshot, or that a retry would now work. */
const periodMs: Ms = 1000;

export interface CatalogSync {
  start(): void;
  /** Starts no more syncs. It does not wait for a running one, which may hang on dead hosts. */
  stop(): void;
  /** Schedules a sync, because entries were applied. */
  trigger(): void;
  /** Syncs now, after those already queued. Throws if it fails. */
  now(): Promise<void>;
}

export interface CatalogSyncDeps {
  readonly appliedIndex: () => LogIndex;
  /** See `CatalogStore.controlIndex`. */
  readonly controlIndex: () => LogIndex;
  readonly sync: () => Promise<void>;
  readonly onFailure: (error: unknown) => void;
}

export function createCatalogSync(deps: CatalogSyncDeps): CatalogSync {
  /** The control index of the last successful sync. */
  let syncedTo: LogIndex | null = null;
  const exclusive = createMutex();

  async function sync(): Promise<void> {
    const index = deps.controlIndex();
    // The catalog is empty, and a query would only start a reader thread.
    if (deps.appliedIndex() === 0) return;
    await deps.sync();
    syncedTo = index;
  }

  /** Syncs are serialized, so they take effect in log order. */
  function now(): Promise<void> {
    return exclusive(sync);
  }

  const rounds = createReconcileLoop({
    name: 'read-trust-records',
    periodMs,
    gatherMs: apartMs,
    apartMs,
    onFailure: deps.onFailure,
    run: async () => {
      if (deps.controlIndex() !== syncedTo) await now();
    },
  });
  return {
    start: rounds.start,
    stop: () => void rounds.stop(),
    trigger: rounds.trigger,
    now,
  };
}
