/**
 * Decides when the catalog's writer commits. In a run of applies, its transaction spans those of
 * 100 ms, since a commit costs more than a small entry. Answers may leave before the commit: their
 * entries are durable in the log, which a restart replays.
 *
 * The writer commits by itself before any other call. Other connections can't see an open
 * transaction, so their reads wait for `committed`.
 */
import type { Ms } from '#base/brand.ts';

const openMsMax: Ms = 100;

export interface CatalogCommits {
  /**
   * False for a lone apply, whose later commit would wake the writer again, and while other
   * connections read often, since each read would wait for a commit.
   */
  mayStayOpen(): boolean;
  /** Call it with the outcome of each apply. */
  onApplied(isOpen: boolean): void;
  /** Resolves once all applied entries are committed. After a failed commit it always rejects. */
  committed(): Promise<void>;
  /** Cancels the due commit, for a writer that closes. */
  stop(): void;
}

export function createCatalogCommits(
  commit: () => Promise<void>,
  onFailed: (error: unknown) => void,
): CatalogCommits {
  let due: NodeJS.Timeout | null = null;
  let last: Promise<void> = Promise.resolve();
  let readMs: Ms = -Infinity;
  let appliedMs: Ms = -Infinity;

  const cancel = (): void => {
    if (due !== null) clearTimeout(due);
    due = null;
  };
  const commitNow = (): void => {
    cancel();
    last = commit();
    last.catch(onFailed);
  };

  return {
    mayStayOpen: () => {
      const sinceMs = performance.now() - openMsMax;
      return appliedMs >= sinceMs && readMs < sinceMs;
    },
    onApplied: (isOpen) => {
      appliedMs = performance.now();
      if (isOpen) due ??= setTimeout(commitNow, openMsMax);
      else cancel();
    },
    committed: () => {
      readMs = performance.now();
      if (due !== null) commitNow();
      return last;
    },
    stop: cancel,
  };
}
