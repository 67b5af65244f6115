/**
 * Reads JSON and JSON Lines as keys and values, in their order and without the syntax. It does not
 * parse, so a number keeps its digits, and a file that is cut off or has comments loses nothing.
 */
import type { TextSink } from '../text-sink.ts';

const escapes: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', b: ' ', f: ' ' };

const unescaped = (text: string): string =>
  text.replace(/\\(?:u([\da-fA-F]{4})|(["\\/nrtbf]))/g, (_, hex?: string, letter: string = '') =>
    hex === undefined ? (escapes[letter] ?? letter) : String.fromCharCode(Number.parseInt(hex, 16)),
  );

export function readJson(json: string, sink: TextSink): void {
  let isInString = false;
  let start = 0;
  for (const { 0: mark, index } of json.matchAll(/\\.|["{}[\],:\n]|$/g)) {
    const isEnd = mark === '"' || mark === '\n' || mark === '';
    if (mark.length > 1 || (isInString && !isEnd)) continue;
    const text = json.slice(start, index);
    start = index + 1;
    sink.add(isInString ? unescaped(text) : text.trim());
    if (mark === ':') sink.add(':');
    if (mark !== '"') sink.separate(mark === ':' ? ' ' : '\n');
    else if (!isInString) sink.separate(' ');
    isInString = mark === '"' && !isInString;
  }
}
