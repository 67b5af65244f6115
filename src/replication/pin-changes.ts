/**
 * What has changed in the catalog's pins since the last look, in parts: a pin that rests costs
 * nothing here. Changes before the first look are none; whoever asks looks at everything once.
 */
import type { CidText, LogIndex } from '../base/brand.ts';
import type { PinChange } from '../catalog/query-pins.ts';

export interface PinChanges {
  /** Pins that were put, allocated anew or removed; each at least once after its last change. */
  next(limit: number): Promise<readonly CidText[]>;
  /** The last part was not all. */
  more(): boolean;
  /** Everything is about to be looked at: what has changed until now needs no look of its own. */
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
