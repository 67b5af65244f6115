/** Lets a client tell whether CAR files are separate DAGs or parts of one, before it sends them. */

import { unpacked } from '#base/system/byte-streams.ts';
import { carSections, isPlaceholder } from './car-sections.ts';

const headerBytesMax = 64 * 1024;

/** The roots in a file's header, or none if it can't be read. */
export async function rootsInHeader(file: AsyncIterable<Uint8Array>): Promise<string[]> {
  try {
    for await (const section of carSections(unpacked(file), headerBytesMax, () => new RangeError()))
      return 'roots' in section ? section.roots.filter((r) => !isPlaceholder(r)).map(String) : [];
  } catch {
    // The upload reports what is wrong.
  }
  return [];
}

/** True if every file names roots, and no two name the same. */
export const areSeparate = (roots: readonly (readonly string[])[]): boolean =>
  roots.every(({ length }) => length > 0) && new Set(roots.flat()).size === roots.flat().length;
