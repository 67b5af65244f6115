/**
 * Orders the copies of a file: the hits with one path in pins of one name, as adding a folder again
 * leaves them. Such pins may also be unrelated, so a copy that reads differently is never dropped.
 */
import type { Ms } from '#base/brand.ts';
import { temporaryName } from '#base/wire/files/pin-kind.ts';
import type { FileQuery, Hit } from '../api.ts';

type Copy = Pick<Hit, 'cid' | 'path' | 'pinName' | 'inName'>;

/** Pins without a name are not copies of each other. */
const fileOf = ({ cid, path, pinName, inName }: Copy): string =>
  JSON.stringify([inName ?? (pinName || cid), path]);

/**
 * Marks the hits in names, leaves out temporary pins, and has the copies of a file take their
 * places newest first. A score stays with its place, so scores still fall along the list.
 */
export function foldCopies<T extends Copy & { readonly score: number; readonly pinAtMs: Ms }>(
  ranked: readonly T[],
  { names = {}, allVersions, within }: Pick<FileQuery, 'names' | 'allVersions' | 'within'>,
): T[] {
  const hits = ranked
    .map((hit): T => (names[hit.cid] === undefined ? hit : { ...hit, inName: names[hit.cid] }))
    .filter((hit) => allVersions || within || hit.inName || hit.pinName !== temporaryName);
  const copies = Map.groupBy(hits, fileOf);
  for (const group of copies.values()) group.sort((a, b) => b.pinAtMs - a.pinAtMs);
  return hits.map((hit) => ({ ...(copies.get(fileOf(hit))?.shift() ?? hit), score: hit.score }));
}

/** Keeps the first of the copies inside folders that have the same snippet. */
export function withoutRepeats(hits: readonly Hit[]): Hit[] {
  const keyOf = (hit: Hit): string => (hit.path === '' ? hit.cid : fileOf(hit) + hit.snippet);
  return [...Map.groupBy(hits, keyOf).values()].flatMap((group) => group.slice(0, 1));
}
