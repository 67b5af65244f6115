/**
 * Reads Markdown by way of HTML, which also covers its reference links and embedded tags. What only
 * looks like markup, as in `List<Item>`, stays text.
 */
import { Marked, Tokenizer } from 'marked';
import type { TextSink } from '../text-sink.ts';
import { isHtmlElement, readHtml } from './html.ts';

const tagPattern = /<(\/?)([a-z][a-z\d]*)(\s[^<>]*)?\/?>/iy;

export function readMarkdown(markdown: string, sink: TextSink): void {
  const closed = new Set(markdown.match(/(?<=<\/)[a-z][a-z\d]*(?=>)/gi));

  /** A tag is markup if it is an HTML element that has attributes, is closed, or needs neither. */
  function isMarkup(source: string, at: number): boolean {
    tagPattern.lastIndex = at;
    const [, , name = '', attributes = ''] = tagPattern.exec(source) ?? [];
    const element = name.toLowerCase();
    if (!isHtmlElement(element) || element === 'title') return false;
    return attributes.includes('=') || closed.has(name) || /^(br|hr|wbr)$/.test(element);
  }

  const cellsOf = (row: string): number => row.replace(/^\s*\||\\\||\|\s*$/g, '').split('|').length;
  // `false` leaves the source to the usual rule, and `undefined` makes it text.
  const marked = new Marked({
    tokenizer: {
      html: (source) => (isMarkup(source, source.search(/[^ ]/)) ? false : undefined),
      tag: (source) => (isMarkup(source, 0) ? false : undefined),
      // A footnote looks like the definition of a link.
      def: (source) => (/^ *\[\^/.test(source) ? undefined : false),
      // A table drops the cells for which it has no column.
      table(source) {
        const table = Tokenizer.prototype.table.call(this, source);
        const fits = (row: string): boolean => cellsOf(row) <= (table?.header.length ?? 0);
        return table?.raw.split('\n').every(fits) ? table : undefined;
      },
    },
    renderer: {
      html: ({ text }) => text.replace(/</g, (sign, at) => (isMarkup(text, at) ? sign : '&lt;')),
      // After `<code>` or `<kbd>`, text would be passed on as HTML.
      text: (token) =>
        'escaped' in token && token.escaped ? token.text.replaceAll('<', '&lt;') : false,
    },
  });
  readHtml(marked.parse(markdown, { async: false }), sink);
}
