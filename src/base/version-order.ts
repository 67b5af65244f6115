/** Orders the versions of programs. */

/** Compares the numbers of two versions; a pre-release counts as its release. */
export function isOlder(version: string, than: string): boolean {
  const numbers = (text: string): string => /\d+(\.\d+)*/.exec(text)?.[0] ?? '';
  return numbers(version).localeCompare(numbers(than), 'en', { numeric: true }) < 0;
}
