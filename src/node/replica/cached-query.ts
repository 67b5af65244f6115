/**
 * Caches the catalog queries of periodic loops until the applied index changes. A quiet cluster
 * then repeats no query, and the reader threads (about 20 MB each) can exit. Only short results are
 * cached, so memory is bounded however large the catalog is.
 */

import { LRUCache } from 'lru-cache';
import type { LogIndex } from '../../base/brand.ts';
import type { QueryResult } from '../../catalog/queries.ts';
import type { CatalogQuery, CatalogStore } from '../../store/api.ts';

const answersMax = 16;
const rowsMax = 256;

interface Kept {
  readonly value: unknown;
  readonly appliedIndex: LogIndex;
}

function isShort(value: unknown): boolean {
  const parts = Object.values(value ?? {});
  return parts.every((part) => !Array.isArray(part) || part.length <= rowsMax);
}

/** Callers must not modify a result, because it may be shared. */
export function createCachedQuery(
  catalog: Pick<CatalogStore, 'appliedIndex' | 'query'>,
): CatalogQuery {
  const kept = new LRUCache<string, Kept>({ max: answersMax });
  return async (name, args) => {
    const key = `${name} ${JSON.stringify(args)}`;
    const known = kept.get(key);
    if (known?.appliedIndex === catalog.appliedIndex())
      return known.value as QueryResult<typeof name>;
    kept.delete(key);
    const answer = await catalog.query(name, args);
    if (isShort(answer.value)) kept.set(key, answer);
    return answer.value;
  };
}
