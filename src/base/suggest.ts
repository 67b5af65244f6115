/** Finds the word that a user may have meant. */

const charactersMax = 128;

/** The insertions, deletions, replacements and swaps of neighbours that turn `a` into `b`. */
function editDistance(a: string, b: string): number {
  const rows = [Array.from({ length: b.length + 1 }, (_, j) => j)];
  const at = (i: number, j: number): number => rows[i]?.[j] ?? Infinity;
  for (let i = 1; i <= a.length; i++) {
    const row = [i];
    rows.push(row);
    for (let j = 1; j <= b.length; j++) {
      const replaced = at(i - 1, j - 1) + Number(a[i - 1] !== b[j - 1]);
      const isSwap = a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1];
      const swapped = isSwap ? at(i - 2, j - 2) + 1 : Infinity;
      row.push(Math.min(at(i - 1, j) + 1, at(i, j - 1) + 1, replaced, swapped));
    }
  }
  return at(a.length, b.length);
}

/** An ending for an error's text, such as `; did you mean m1?`. Empty if no word is close. */
export function didYouMean(typed: string, known: Iterable<string>): string {
  const distanceMax = typed.length > 5 ? 2 : 1;
  if (typed.length > charactersMax) return '';
  const [closest] = [...known]
    .filter((word) => word !== typed && Math.abs(word.length - typed.length) <= distanceMax)
    .map((word) => ({ word, distance: editDistance(typed.toLowerCase(), word.toLowerCase()) }))
    .filter(({ distance }) => distance <= distanceMax && distance < typed.length)
    .sort((a, b) => a.distance - b.distance);
  return closest === undefined ? '' : `; did you mean ${closest.word}?`;
}
