/** What `usage` and a refusal for space say about the old versions of names. */

import type { Answer } from '../wire/answers/answer.ts';
import { sizeOf } from '../words.ts';

/** Returns null if no old version is known to take space. */
export function oldVersionsText({
  bytes,
  isComplete,
  names,
}: Answer<'OldVersions'>): string | null {
  const [largest] = names;
  if (largest === undefined) return null;
  const total = `${isComplete ? '' : 'at least '}${sizeOf(bytes)} per copy`;
  const taken =
    largest.bytes === bytes
      ? `Old versions of @${largest.name} take ${total}`
      : `Old versions take ${total}, and those of @${largest.name} ${sizeOf(largest.bytes)}`;
  const release = `'bellwether name set ${largest.name} --keep 1'`;
  return `${taken}. ${release} deletes them within seconds; then run 'bellwether gc'.`;
}
