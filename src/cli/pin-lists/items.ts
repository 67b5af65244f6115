/** Tells the format of a list of pins from its start, and reads it in bounded memory. */
import { peek, unpacked } from '../../system/byte-streams.ts';
import { asUtf8, linesOf } from '../lines.ts';
import { documentItems, isDocument } from './document.ts';
import { type Item, itemOf, readPinLine } from './entry.ts';
import { headerIn, tableItems } from './table.ts';

const lineBytesMax = 100_000;
const startBytes = 16 * 1024;
/** A byte order mark, and the comments or Markdown fence above the list. */
const preamble = /^(\xef\xbb\xbf)?(\s*(#|\/\/|```).*[\r\n])*/;
const lineEndsOf = (text: string): string => text.replace(/[^\r\n]/g, '');

async function* withoutPreamble(text: AsyncIterable<string>): AsyncGenerator<string> {
  let isFirst = true;
  for await (const chunk of text) {
    yield isFirst ? chunk.replace(preamble, lineEndsOf) : chunk;
    isFirst = false;
  }
}

export async function* pinItems(source: AsyncIterable<Uint8Array>): AsyncGenerator<Item> {
  const { head, all } = await peek(unpacked(source), startBytes);
  let start = '';
  for await (const chunk of withoutPreamble(asUtf8([head]))) start += chunk;
  if (isDocument(start)) return yield* documentItems(withoutPreamble(asUtf8(all)));
  const header = /^\s*\{/.test(start) ? null : headerIn(start);
  if (header !== null) return yield* tableItems(withoutPreamble(asUtf8(all)), header);
  for await (const { number: line, text, error } of linesOf(all, lineBytesMax))
    yield error === null ? itemOf(line, () => readPinLine(text, Date.now())) : { line, error };
}
