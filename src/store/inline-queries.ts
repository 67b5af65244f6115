/**
 * Runs cheap queries on the catalog's writer thread. Every node queries its catalog after each log
 * entry, and a reader thread for that would cost more than the queries themselves.
 */
import { setTimeout as wait } from 'node:timers/promises';
import type { Ms } from '../base/brand.ts';
import type { QueryName, QueryRequest } from '../catalog/queries.ts';
import type { IndexedResult } from './api.ts';
import type { CatalogThread } from './catalog-thread.ts';

/** With more concurrent queries than this, reader threads are worth their cost. */
const atOnceMax = 4;
/** Most batches are applied sooner than this; a writer whose disk hangs is not waited for. */
const waitMsMax: Ms = 50;
const pollMs: Ms = 5;

export interface InlineQueries {
  /** The writer's result, or null if the writer is busy and the caller must use a reader. */
  ask(request: QueryRequest): Promise<IndexedResult<QueryName> | null>;
}

export function createInlineQueries(
  writer: Pick<CatalogThread, 'call' | 'pending'>,
  /** Whether a reader is running and can answer immediately. */
  hasReader: () => boolean,
): InlineQueries {
  let asked = 0;

  return {
    ask: async (request) => {
      for (let waitedMs = 0; writer.pending() > asked || asked >= atOnceMax; waitedMs += pollMs) {
        if (waitedMs >= waitMsMax || hasReader()) return null;
        await wait(pollMs);
      }
      asked += 1;
      try {
        return await writer.call('query', request);
      } finally {
        asked -= 1;
      }
    },
  };
}
