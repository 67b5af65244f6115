/** Reads the pins of a JSON document of any size, or of several that follow each other. */
import { JSONParser, type ParsedElementInfo } from '@streamparser/json';
import { errorText } from '../../base/error.ts';
import { type Item, itemOf, readPinValue } from './entry.ts';

/** Where kubo, Pinata, the Pinning Service API and our own API put the list. */
const listPaths = ['Keys', 'rows', 'data.files', 'results', 'pins'];
const heldBackMax = 100;
const itemBytesMax = 1024 * 1024;

/** An object with a CID is a pin, even if it has a field `pins` with the state of its copies. */
const isPin = (value: unknown): boolean =>
  typeof value === 'object' && Object.keys(value ?? {}).some((key) => /^cid$/i.test(key));

/** Whether this text starts a document, and not a file with one pin on each line. */
export function isDocument(start: string): boolean {
  const [first = '', second = ''] = start.trimStart().split(/[\r\n]\s*/, 2);
  if (!/^[[{]/.test(first)) return false;
  if (first.startsWith('[') || /"(Keys|rows|files|results|pins)"\s*:\s*[[{]/.test(first))
    return true;
  return !/^\s*(\{|$)/.test(second) && /[{,]\s*$/.test(first);
}

/** `text` is UTF-8 with one character for each byte. An error of syntax ends the list. */
export async function* documentItems(text: AsyncIterable<string>): AsyncGenerator<Item> {
  const parser = new JSONParser({ separator: '' });
  const items: Item[] = [];
  let line = 1;
  let count = 0;
  let countBefore = 0;
  let pendingBytes = 0;
  let isList = false;
  /** Bad items of a list, which are none if a later field shows that the list is a pin's. */
  let heldBack: Item[] = [];

  function take(value: unknown): void {
    count += 1;
    pendingBytes = 0;
    const item = itemOf(line, () => readPinValue(value, Date.now()));
    items.push('error' in item ? { line, error: `item ${count}: ${item.error}` } : item);
  }

  /** A service's answer may be one page of its list. */
  function endList(document: unknown): void {
    const { count: total, data } = document as {
      count?: unknown;
      data?: { next_page_token?: unknown };
    };
    const listed = count - countBefore;
    if (typeof total === 'number' && total > listed)
      items.push({ line, note: `this page has ${listed} of ${total} pins; import the others too` });
    if (data?.next_page_token)
      items.push({ line, note: 'this page names a next one; import that too' });
    if (listed === 0) items.push({ line, note: 'the list has no pins' });
  }

  parser.onValue = ({ value, key, parent, stack }: ParsedElementInfo) => {
    const path = stack.slice(1, 4).map((level) => level.key);
    if (parent === undefined) {
      const isOnePin = isPin(value) || !(isList || Array.isArray(value));
      if (!isOnePin) items.push(...heldBack);
      heldBack = [];
      if (isOnePin) take(value);
      else endList(value);
      isList = false;
      countBefore = count;
    } else if (Array.isArray(parent) && (path.length === 0 || listPaths.includes(path.join('.')))) {
      const isField = path.length > 0;
      if (isField && isPin(stack[1]?.value)) return;
      const isFirst = count - countBefore === heldBack.length;
      take(value);
      const item = items.at(-1) as Item;
      if (isField && isFirst && 'error' in item && heldBack.length < heldBackMax)
        heldBack.push(...items.splice(-1));
      else items.splice(-1, 0, ...heldBack.splice(0));
      parent.length = 0;
    } else if (path.join('.') === 'Keys') {
      take({ ...(value as object), Cid: key });
      Reflect.deleteProperty(parent, String(key));
    } else isList ||= listPaths.includes([...path, key].join('.'));
  };

  const utf8 = new TextDecoder('utf-8', { fatal: true });
  try {
    for await (const chunk of text)
      for (const part of chunk.split(/(?<=\n)/)) {
        const bytes = Buffer.from(part, 'latin1');
        parse(() => utf8.decode(bytes, { stream: true }), 'UTF-8');
        pendingBytes += bytes.length;
        parse(() => parser.write(bytes), 'valid JSON');
        if (pendingBytes > itemBytesMax) throw new SyntaxError('it has no pin within 1 MiB');
        if (part.endsWith('\n')) line += 1;
        yield* items.splice(0);
      }
    if (!parser.isEnded) parse(() => parser.end(), 'complete');
  } catch (thrown) {
    if (!(thrown instanceof SyntaxError)) throw thrown;
    items.push(...heldBack, { line, error: `${thrown.message}; the rest of the file is not read` });
  }
  yield* items;
}

function parse(step: () => void, wanted: string): void {
  try {
    step();
  } catch (cause) {
    const [why] = errorText(cause).split(/ at position|\. /);
    throw new SyntaxError(`the document is not ${wanted} (${why})`, { cause });
  }
}
