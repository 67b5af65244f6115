/** Reads the title, the visible text and the links of HTML. */
import { addCollapsed, type Separator, type TextSink } from '../text-sink.ts';
import { type MarkupHandler, nameSetOf, readMarkup } from './markup.ts';

const paragraphs = nameSetOf(`p h1 h2 h3 h4 h5 h6 title pre blockquote table ul ol dl hr section
  article aside header footer nav main figure form fieldset details`);
const lines = nameSetOf(
  'br div li tr dt dd caption figcaption address summary option legend center',
);
/** Inline tags may begin or end inside a word. Every other tag separates words. */
const inline = nameSetOf(`b i u s em strong span font mark small big tt code kbd samp var abbr cite
  dfn strike ins wbr nobr bdi bdo ruby rb`);
const hidden = nameSetOf('script style template rp');

export const isHtmlElement = (name: string): boolean =>
  [paragraphs, lines, inline].some((names) => names.has(name)) ||
  /^(a|img|picture|source|video|audio|sub|sup|del|td|th|thead|tbody|tfoot|rt|q)$/.test(name);

function separatorOf(name: string): Separator {
  if (inline.has(name)) return '';
  if (paragraphs.has(name)) return '\n\n';
  return lines.has(name) ? '\n' : ' ';
}

export function htmlHandler(sink: TextSink): MarkupHandler {
  let hiddenBy: string | null = null;
  let isPreformatted = false;
  /** The readings of ruby text follow it, so that they do not split its words. */
  let readings = '';
  let isReading = false;
  /** A link or a footnote mark is apart from a word beside it, but not from punctuation. */
  let separatesWords = false;
  let endsInWord = false;
  /** An anchor that is no link, and the number of a printed page, may stand inside a word. */
  let isLink = false;
  let isPageMark = false;

  function separate(name: string): void {
    if (name === 'a') separatesWords ||= isLink;
    else if (/^(sup|del|q)$/.test(name)) separatesWords = true;
    else if (name !== 'sub') sink.separate(separatorOf(name));
  }

  function endReadings(): void {
    isReading = false;
    if (readings !== '') addCollapsed(sink, ` ${readings} `);
    readings = '';
  }

  return {
    open: (name, { href, src, alt = '', type, role }) => {
      isPageMark = type === 'pagebreak' || role === 'doc-pagebreak';
      if (name === 'a') isLink = href !== undefined;
      if (hiddenBy === 'rp' && name === 'rt') hiddenBy = null;
      if (hiddenBy !== null) return;
      if (hidden.has(name)) hiddenBy = name;
      else if (name === 'rt') isReading = true;
      else separate(name);
      if (name === 'pre') isPreformatted = true;
      if (name === 'a' && href !== undefined) sink.link(href);
      if (name === 'img' && src !== undefined) sink.link(src);
      if (name === 'img') addCollapsed(sink, `${alt} `);
    },
    close: (name) => {
      isPageMark = false;
      if (hiddenBy === name || (hiddenBy === 'rp' && name === 'ruby')) hiddenBy = null;
      if (hiddenBy !== null || hidden.has(name)) return;
      if (name === 'ruby') endReadings();
      if (name === 'pre') isPreformatted = false;
      if (name === 'rt') isReading = false;
      else separate(name);
    },
    text: (raw) => {
      if (hiddenBy !== null || (isPageMark && /^\[?(\d+|[ivxlc]+)\]?$/i.test(raw))) return;
      const text = raw.replaceAll('\u00ad', '');
      if (isReading) readings += text;
      if (isReading || text === '') return;
      if (separatesWords && endsInWord && /^[\p{L}\p{N}]/u.test(text)) sink.separate(' ');
      separatesWords = false;
      endsInWord = /[\p{L}\p{N}\p{M}]$/u.test(text.slice(-2));
      if (isPreformatted) sink.add(text);
      else addCollapsed(sink, text);
    },
  };
}

export const readHtml = (html: string, sink: TextSink): void =>
  readMarkup('html', html, htmlHandler(sink));
