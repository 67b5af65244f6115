/**
 * Recognizes an add of one small file. It can go to the content thread in one message, which costs
 * a fraction of a stream with its own ports.
 */

import { rejoined } from '#base/system/byte-streams.ts';
import type { AddEntry, SmallFile } from '../api.ts';

const smallBytesMax = 64 * 1024;

/** Returns the file if the entries are just one small file, and otherwise all entries. */
export async function smallFileOf(
  entries: AsyncIterable<AddEntry>,
): Promise<SmallFile | AsyncIterable<AddEntry>> {
  const rest = entries[Symbol.asyncIterator]();
  const first = await rest.next();
  if (first.done === true) return rejoined([], rest);
  const { path, content, attributes } = first.value;
  // A file in a folder makes the folder the root.
  if (content === null || path.includes('/') || attributes) return rejoined([first.value], rest);
  const source = content[Symbol.asyncIterator]();
  const chunks: Uint8Array[] = [];
  const whole: AddEntry = { path, content: rejoined(chunks, source) };
  let length = 0;
  for (let next = await source.next(); next.done !== true; next = await source.next()) {
    length += next.value.length;
    if (length > smallBytesMax) {
      chunks.push(next.value);
      return rejoined([whole], rest);
    }
    // A source may reuse its buffer for the next chunk.
    chunks.push(new Uint8Array(next.value));
  }
  const second = await rest.next();
  if (second.done !== true) return rejoined([whole, second.value], rest);
  return { path, bytes: new Uint8Array(Buffer.concat(chunks)) };
}
