/**
 * Pages through the pins that changed in the catalog since the last call, so unchanged pins cost
 * nothing. Changes before the first call are not reported: the caller must do one full scan.
 */
import type { CidText, LogIndex } from '../base/brand.ts';
import type { PinChange } from '../catalog/query-pins.ts';

export interface PinChanges {
  /** Pins that were put, reallocated or removed; each at least once after its last change. */
  next(limit: number): Promise<readonly CidText[]>;
  /** Whether more changes are waiting. */
  more(): boolean;
  /** Skips the changes so far, because a full scan is about to start. */
  skip(): void;
}

export function createPinChanges(deps: {
  readonly query: (name: string, args: unknown) => Promise<unknown>;
  readonly appliedIndex: () => LogIndex;
}): PinChanges {
  let above: LogIndex | null = null;
  let after: string | null = null;
  return {
    next: async (limit) => {
      above ??= deps.appliedIndex();
      const page = (await deps.query('pins.changed', { above, after, limit })) as {
        changes: PinChange[];
        next: string | null;
      };
      after = page.next;
      if (after === null) above = page.changes.at(-1)?.index ?? above;
      return page.changes.map(({ cid }) => cid);
    },
    more: () => after !== null,
    skip: () => {
      above = deps.appliedIndex();
      after = null;
    },
  };
}
