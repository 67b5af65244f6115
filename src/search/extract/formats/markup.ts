/**
 * Reports the tags and the text of HTML or XML as they come. It builds no tree, so nesting costs
 * nothing, and it accepts malformed input. Entities that a DTD defines are not expanded.
 */
import { Tokenizer } from 'htmlparser2';

export type Attributes = Readonly<Record<string, string | undefined>>;

/** Names come without their namespace prefix, and in lower case for HTML. */
export interface MarkupHandler {
  open?(name: string, attributes: Attributes): void;
  /** Also follows a tag that closes itself. */
  close?(name: string): void;
  text?(text: string): void;
  comment?(text: string): void;
}

export interface MarkupReader {
  write(text: string): void;
  end(): void;
}

/** The elements whose content is for browsers that lack a feature. */
const fallbackTag = /<(?:iframe|noembed|noframes)/iy;

const localOf = (name: string): string => name.slice(name.indexOf(':') + 1);

export function createMarkupReader(syntax: 'html' | 'xml', handler: MarkupHandler): MarkupReader {
  /** The input from `offset` on. Nothing before `consumed` is needed again. */
  let input = '';
  let offset = 0;
  let consumed = 0;
  let tag = '';
  let attributes: Record<string, string> = {};
  let attribute = '';
  let value = '';

  function take(start: number, end: number): string {
    consumed = end;
    return input.slice(start - offset, end - offset);
  }
  const nameAt = (start: number, end: number): string =>
    syntax === 'html' ? take(start, end).toLowerCase() : take(start, end);
  const ignore = (): void => undefined;

  const tokenizer = new Tokenizer(
    // XHTML is read as HTML, and has both.
    { xmlMode: syntax === 'xml', recognizeSelfClosing: true, recognizeCDATA: true },
    {
      // Otherwise the tags inside these elements would be reported as text.
      isInForeignContext: () => {
        fallbackTag.lastIndex = input.indexOf('<', consumed - offset);
        return fallbackTag.test(input);
      },
      onopentagname: (start, end) => {
        tag = localOf(nameAt(start, end));
        attributes = {};
      },
      onattribname: (start, end) => {
        attribute = nameAt(start, end);
        value = '';
      },
      onattribdata: (start, end) => {
        value += take(start, end);
      },
      onattribentity: (point) => {
        value += String.fromCodePoint(point);
      },
      onattribend: () => {
        if (attribute.startsWith('xmlns')) return;
        // `r:id`, which refers to another part of a document, takes precedence over `id`.
        if (attribute.includes(':')) attributes[localOf(attribute)] = value;
        else attributes[attribute] ??= value;
      },
      onopentagend: () => handler.open?.(tag, attributes),
      onselfclosingtag: () => {
        handler.open?.(tag, attributes);
        handler.close?.(tag);
      },
      onclosetag: (start, end) => handler.close?.(localOf(nameAt(start, end))),
      ontext: (start, end) => handler.text?.(take(start, end)),
      ontextentity: (point) => handler.text?.(String.fromCodePoint(point)),
      oncdata: (start, end, closing) => handler.text?.(take(start, end - closing)),
      oncomment: (start, end, closing) => handler.comment?.(take(start, end - closing)),
      ondeclaration: ignore,
      onprocessinginstruction: ignore,
      onend: ignore,
    },
  );

  return {
    write: (text) => {
      input = (consumed > offset ? input.slice(consumed - offset) : input) + text;
      offset = Math.max(offset, consumed);
      tokenizer.write(text);
    },
    end: () => tokenizer.end(),
  };
}

export function readMarkup(syntax: 'html' | 'xml', text: string, handler: MarkupHandler): void {
  const reader = createMarkupReader(syntax, handler);
  reader.write(text);
  reader.end();
}

/** A set of the names that a text lists. */
export const nameSetOf = (list: string): ReadonlySet<string> => new Set(list.trim().split(/\s+/));
