/** Keeps the answers of catalog queries until this node applies the next log entry. */
import { type AnswerCache, createAnswerCache } from '#cluster/replica/answer-cache.ts';
import type { CatalogReader } from './api.ts';

export const createCatalogCache = <T>(deps: CatalogReader): AnswerCache<T> =>
  createAnswerCache({
    answersMax: 2000,
    isCurrent: (readIndex) => readIndex >= deps.freshness().appliedIndex,
  });
