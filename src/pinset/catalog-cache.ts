/** Keeps the answers of catalog queries until this node applies the next log entry. */
import { LRUCache } from 'lru-cache';
import type { CatalogReader, Fresh } from './api.ts';

const answersMax = 2000;

export function createCatalogCache<T>(
  deps: CatalogReader,
): (key: string, ask: () => Promise<Fresh<T>>) => Promise<T> {
  const answers = new LRUCache<string, Fresh<T>>({ max: answersMax });
  return async (key, ask) => {
    const known = answers.get(key);
    if (known && known.appliedIndex >= deps.freshness().appliedIndex) return known.value;
    const fresh = await ask();
    answers.set(key, fresh);
    return fresh.value;
  };
}
