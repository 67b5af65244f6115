/**
 * Compares two long sorted lists page by page. Both pages start after the same key. The result
 * covers only the range that both pages reach, and the next pair starts there.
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
  const one = covered(first);
  const two = covered(second);
  return {
    onlyFirst: [...one].filter((key) => !two.has(key)),
    onlySecond: [...two].filter((key) => !one.has(key)),
    after,
  };
}
