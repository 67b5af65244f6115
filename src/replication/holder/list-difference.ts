/**
 * Two long lists compared piece by piece: one page of each, in the same order and after the same
 * key. Only as far as both pages reach is anything known; there the next pair begins.
 */
export interface KeyPage {
  /** In ascending order. */
  readonly keys: readonly string[];
  /** Nothing comes after this page. */
  readonly last: boolean;
}

export interface Difference {
  readonly onlyFirst: readonly string[];
  readonly onlySecond: readonly string[];
  /** The key to go on after; null: both lists have been compared to their ends. */
  readonly after: string | null;
}

export function differenceOf(first: KeyPage, second: KeyPage): Difference {
  const ends = [first, second].flatMap(({ keys, last }) => (last ? [] : (keys.at(-1) ?? [])));
  const after = ends.sort()[0] ?? null;
  const covered = ({ keys }: KeyPage): Set<string> =>
    new Set(keys.filter((key) => after === null || key <= after));
  const [one, two] = [covered(first), covered(second)];
  return {
    onlyFirst: [...one].filter((key) => !two.has(key)),
    onlySecond: [...two].filter((key) => !one.has(key)),
    after,
  };
}
