/** Reads the pins of a JSON document of any size, or of several that follow each other. */
import { JSONParser, type ParsedElementInfo } from '@streamparser/json';
import { errorText } from '#base/error.ts';
import { isObject } from './details.ts';
import { hasCidField, type Item, itemOf, readPinValue } from './entry.ts';
import { pageNotes } from './pages.ts';

/**
 * Where kubo, the pinning services, PowerShell and our own API put the list. Any other array is a
 * list from its first object with a CID on.
 */
const listPaths = [
  ...['Keys', 'rows', 'results', 'pins', 'cids', 'data.files'],
  ...['fileList', 'data.fileList', 'value'],
];
const pathDepthMax = 3;
const heldBackMax = 100;
const itemBytesMax = 1024 * 1024;

/** An object with a CID is a pin, even if it has a field `pins` with the state of its copies. */
const isPin = (value: unknown): boolean =>
  typeof value === 'object' && Object.keys(value ?? {}).some((key) => /^cid$/i.test(key));

const listField = /"(Keys|rows|files|fileList|results|pins|cids|value)"\s*:\s*[[{]/;

/** Whether this text starts a document, and not a file with one pin on each line. */
export function isDocument(start: string): boolean {
  const [first = '', second = ''] = start.trimStart().split(/[\r\n]\s*/, 2);
  if (!/^[[{]/.test(first)) return false;
  if (first.startsWith('[') || listField.test(first)) return true;
  const objectsAt = first.search(/:\s*\[\s*\{/);
  if (objectsAt > 0 && !/"(cid|root|hash)"/i.test(first.slice(0, objectsAt))) return true;
  return !/^\s*(\{|$)/.test(second) && /[{,]\s*$/.test(first);
}

/** An error of syntax ends the list. */
export async function* documentItems(text: AsyncIterable<string>): AsyncGenerator<Item> {
  const parser = new JSONParser({ separator: '' });
  const items: Item[] = [];
  let line = 1;
  let count = 0;
  let countBefore = 0;
  let pendingBytes = 0;
  let isList = false;
  /** The paths of this document's other arrays that have turned out to be lists. */
  const foundPaths = new Set<string>();
  /** The first items of a doubtful list. They are none if a later field shows it is a pin's. */
  let heldBack: Item[] = [];

  function take(value: unknown): void {
    count += 1;
    pendingBytes = 0;
    const item = itemOf(line, () => readPinValue(value, Date.now()));
    items.push('error' in item ? { line, error: `item ${count}: ${item.error}` } : item);
  }

  function endDocument(document: unknown): void {
    const hasFoundList = foundPaths.size > 0 && !hasCidField(document);
    const isOnePin = isPin(document) || !(isList || hasFoundList || Array.isArray(document));
    if (isOnePin) take(document);
    else {
      const notes = pageNotes(document, count - countBefore);
      if (foundPaths.size + Number(isList) > 1)
        notes.push(`it has several lists, and all were read, also ${[...foundPaths].join(', ')}`);
      items.push(...heldBack, ...notes.map((note) => ({ line, note: note.slice(0, 300) })));
    }
    heldBack = [];
    foundPaths.clear();
    isList = false;
    countBefore = count;
  }

  /** Takes the elements that an array has so far, if it is a list of pins. */
  function takeElements(array: unknown[], path: readonly unknown[], document: unknown): void {
    const name = path.join('.');
    const isField = path.length > 0;
    const isKnown = !isField || listPaths.includes(name);
    if (isField && (isKnown ? isPin(document) : hasCidField(document))) return;
    if (!isKnown && !foundPaths.has(name)) {
      const isPlain = path.length <= pathDepthMax && path.every((key) => typeof key === 'string');
      const last = array.at(-1);
      if (!isPlain || !isObject(last) || 'error' in itemOf(0, () => readPinValue(last, 0))) return;
      foundPaths.add(name);
    }
    for (const value of array.splice(0)) {
      const isFirst = count - countBefore === heldBack.length;
      take(value);
      const isDoubtful = !isKnown || 'error' in (items.at(-1) as Item);
      if (isField && isFirst && isDoubtful && heldBack.length < heldBackMax)
        heldBack.push(...items.splice(-1));
      else items.splice(-1, 0, ...heldBack.splice(0));
    }
  }

  parser.onValue = ({ value, key, parent, stack }: ParsedElementInfo) => {
    const path = stack.slice(1, 2 + pathDepthMax).map((level) => level.key);
    if (parent === undefined) endDocument(value);
    else if (Array.isArray(parent)) {
      if (path[0] !== 'Keys' || path.length === 1) takeElements(parent, path, stack[1]?.value);
    } else if (path.join('.') === 'Keys') {
      take({ ...(value as object), Cid: key });
      Reflect.deleteProperty(parent, String(key));
    } else isList ||= listPaths.includes([...path, key].join('.'));
  };

  try {
    for await (const chunk of text)
      for (const part of chunk.split(/(?<=\n)/)) {
        const bytes = Buffer.from(part);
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
