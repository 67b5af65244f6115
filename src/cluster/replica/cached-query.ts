/**
 * Caches the catalog queries of periodic loops until the applied index changes. A quiet cluster
 * then repeats no query, and the reader threads (about 20 MB each) can exit. Only short results are
 * cached, so memory is bounded however large the catalog is.
 */

import type { LogIndex } from '#base/brand.ts';
import type { QueryResult } from '../catalog/queries.ts';
import type { CatalogQuery, CatalogStore } from '../log/api.ts';
import { createAnswerCache } from './answer-cache.ts';

const answersMax = 16;
const rowsMax = 256;

function isShort(value: unknown): boolean {
  const parts = Object.values(value ?? {});
  return parts.every((part) => !Array.isArray(part) || part.length <= rowsMax);
}

/** Callers must not modify a result, because it may be shared. */
export function createCachedQuery(
  catalog: Pick<CatalogStore, 'appliedIndex' | 'query'>,
): CatalogQuery {
  const isCurrent = (readIndex: LogIndex): boolean => readIndex === catalog.appliedIndex();
  const cached = createAnswerCache({ answersMax, isCurrent, keeps: isShort });
  return (name, args) => {
    const answer = cached(`${name} ${JSON.stringify(args)}`, () => catalog.query(name, args));
    return answer as Promise<QueryResult<typeof name>>;
  };
}
