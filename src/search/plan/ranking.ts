/** Turns a user's words into a full-text query, and merges ranked lists of files. */
import type { Hit } from '../api.ts';

const wordsMax = 64;

/** They match nearly every English text, which costs time and says nothing. */
const stopWords = new Set(
  `a an and are as at be by for from has have how in is it of on or that the to was what when
  with`.split(/\s+/),
);

const unspaced = /[\p{sc=Han}\p{sc=Hiragana}\p{sc=Katakana}\p{sc=Thai}]/gu;
export const wordBreak = '\u200b';

/** Makes each character of a script without spaces a word, so that a phrase can be found in it. */
export const withWordBreaks = (text: string): string =>
  text.replace(unspaced, `${wordBreak}$&${wordBreak}`);

/**
 * An FTS5 query for any of the words, or null if there are none. Each word is quoted, so nothing
 * that a user types is syntax. Repeated words stay, because they weigh more.
 */
export function matchOf(query: string): string | null {
  const words = query.normalize('NFKC').match(/[\p{L}\p{N}][\p{L}\p{N}\p{M}]*/gu) ?? [];
  const telling = words.filter((word) => !stopWords.has(word.toLowerCase()));
  const quoted = (telling.length > 0 ? telling : words)
    .slice(0, wordsMax)
    .map((word) => `"${withWordBreaks(word)}"`);
  return quoted.length === 0 ? null : quoted.join(' OR ');
}

const fileOf = ({ cid, path }: Pick<Hit, 'cid' | 'path'>): string => `${cid}/${path}`;

type Scored = Pick<Hit, 'cid' | 'path' | 'score'>;

/** Keeps the first hit of each file. */
export const onePerFile = <T extends Scored>(hits: readonly T[]): T[] =>
  [...Map.groupBy(hits, fileOf).values()].flatMap((group) => group.slice(0, 1));

/**
 * Adds up each file's scores, best first. The other fields come from the first list that has it.
 */
export function sumScores<T extends Scored>(lists: readonly (readonly T[])[]): T[] {
  const files = new Map<string, T>();
  for (const hit of lists.flat()) {
    const known = files.get(fileOf(hit));
    files.set(
      fileOf(hit),
      known === undefined ? hit : { ...known, score: known.score + hit.score },
    );
  }
  return [...files.values()].sort((a, b) => b.score - a.score);
}

/** The usual constant of reciprocal rank fusion. */
const rankOffset = 60;

export const fuseByRank = <T extends Scored>(lists: readonly (readonly T[])[]): T[] =>
  sumScores(
    lists.map((list) => list.map((hit, rank) => ({ ...hit, score: 1 / (rankOffset + rank + 1) }))),
  );
