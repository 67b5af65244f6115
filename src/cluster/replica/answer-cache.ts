/** Keeps answers from the catalog, each with the applied index at which it was read. */
import { LRUCache } from 'lru-cache';
import type { LogIndex } from '#base/brand.ts';

interface Answer<T> {
  readonly value: T;
  readonly appliedIndex: LogIndex;
}

interface AnswerCacheOptions<T> {
  readonly answersMax: number;
  /** Whether an answer that was read at this index still holds. */
  readonly isCurrent: (readIndex: LogIndex) => boolean;
  /** @default every answer is kept */
  readonly keeps?: (value: T) => boolean;
}

/** Callers must not modify a result, because it may be shared. */
export type AnswerCache<T> = (key: string, ask: () => Promise<Answer<T>>) => Promise<T>;

export function createAnswerCache<T>(options: AnswerCacheOptions<T>): AnswerCache<T> {
  const { answersMax, isCurrent, keeps = () => true } = options;
  const answers = new LRUCache<string, Answer<T>>({ max: answersMax });
  return async (key, ask) => {
    const known = answers.get(key);
    if (known && isCurrent(known.appliedIndex)) return known.value;
    const answer = await ask();
    if (keeps(answer.value)) answers.set(key, answer);
    else answers.delete(key);
    return answer.value;
  };
}
