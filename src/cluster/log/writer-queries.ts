/**
 * Runs cheap queries on the catalog's writer thread. Every node queries its catalog after each log
 * entry, and a reader thread for that would cost more than the queries themselves.
 */
import type { Ms } from '#base/brand.ts';
import type { QueryName, QueryRequest } from '../catalog/queries.ts';
import type { IndexedResult } from './api.ts';
import type { CatalogThread } from './catalog-thread.ts';

/** A running reader takes the queries beyond this many at once. */
const besideReaderMax = 4;
/** More concurrent queries than this are worth the start of a reader. */
const atOnceMax = 32;
/**
 * A writer that takes longer has a disk that hangs. A shorter wait would start readers whenever the
 * machine is busy, which is when it can least afford them.
 */
const waitMsMax: Ms = 1000;

type Answer = IndexedResult<QueryName> | null;

export interface WriterQueries {
  /** The writer's result, or null if the caller must use a reader. */
  ask(request: QueryRequest): Promise<Answer>;
}

export function createWriterQueries(
  writer: Pick<CatalogThread, 'call' | 'pending'>,
  /** Whether a reader is running and can answer immediately. */
  hasReader: () => boolean,
): WriterQueries {
  let asked = 0;

  async function call(request: QueryRequest): Promise<Answer> {
    asked += 1;
    try {
      return await writer.call('query', request);
    } finally {
      asked -= 1;
    }
  }

  return {
    ask: async (request) => {
      const isWriting = writer.pending() > asked;
      if (hasReader() ? isWriting || asked >= besideReaderMax : asked >= atOnceMax) return null;
      if (!isWriting) return call(request);
      const late = Promise.withResolvers<null>();
      const timer = setTimeout(late.resolve, waitMsMax, null);
      return Promise.race([call(request), late.promise]).finally(() => clearTimeout(timer));
    },
  };
}
