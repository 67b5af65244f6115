/** Merges ranked lists of files. */
import type { Hit } from '../api.ts';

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

/**
 * Puts the files that hold the most literals first. Each literal adds the best score of all, so
 * scores still fall along the list.
 */
export function holdersFirst<T extends Scored>(
  ranked: readonly T[],
  holders: readonly (readonly T[])[],
): T[] {
  const bonus = ranked[0]?.score || 1;
  return sumScores([
    ...holders.map((list) => list.map((hit) => ({ ...hit, score: bonus }))),
    ranked,
  ]);
}
