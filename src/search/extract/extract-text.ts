/** Extracts the text and the link targets of a file, by its media type. */
import { AgentError, errorText } from '../../base/error.ts';
import { cut, sectionCharactersMax } from '../plan/chunks.ts';
import { cidPattern } from '../plan/links.ts';
import { decodeText } from './decode-text.ts';
import { linksMax, nestingMax, textCharactersMax } from './limits.ts';

export interface Extracted {
  readonly sections: readonly string[];
  readonly links: readonly string[];
}

type Links = Set<string>;

const unreadable = (why: string): AgentError => new AgentError('bad-request', why);

async function fromHtml(html: string, links: Links): Promise<string> {
  const { convert } = await import('html-to-text');
  const tooDeep = '\0deep\0';
  const plain = { uppercase: false };
  const text = convert(html, {
    wordwrap: false,
    baseElements: { selectors: [] },
    limits: { maxDepth: nestingMax, maxInputLength: html.length + 1, ellipsis: tooDeep },
    formatters: {
      link: (element, walk, builder) => {
        const { href } = element.attribs as { href?: string };
        if (href !== undefined) links.add(href);
        walk(element.children, builder);
      },
      image: (element, _walk, builder) => {
        const { src, alt = '' } = element.attribs as { src?: string; alt?: string };
        if (src !== undefined) links.add(src);
        builder.addInline(` ${alt} `);
      },
    },
    selectors: [
      { selector: 'a', format: 'link' },
      ...['script', 'style', 'template', 'hr'].map((selector) => ({ selector, format: 'skip' })),
      ...['title', 'td', 'th', 'dt', 'dd', 'option', 'button', 'label', 'figcaption', 'summary']
        // The default formats of lists and quotes add marks, and glue table cells together.
        .concat('ul', 'ol', 'li', 'blockquote')
        .map((selector) => ({ selector, format: 'block' })),
      ...[1, 2, 3, 4, 5, 6].map((level) => ({ selector: `h${level}`, options: plain })),
    ],
  });
  if (text.includes(tooDeep)) throw unreadable(`the HTML is nested over ${nestingMax} levels deep`);
  return text;
}

/** Markdown goes through HTML, which also covers its reference links and embedded tags. */
async function fromMarkdown(markdown: string, links: Links): Promise<string> {
  const { marked } = await import('marked');
  return fromHtml(marked.parse(markdown, { async: false }), links);
}

/** Keys and values, without the syntax. Text that is not one JSON value stays as it is. */
function fromJson(json: string): string {
  const lines: string[] = [];
  try {
    JSON.parse(json, (key, value: unknown) => {
      const label = /^\d*$/.test(key) ? '' : `${key}: `;
      lines.push(typeof value === 'object' ? label : `${label}${value}`);
    });
    return lines.filter(Boolean).join('\n');
  } catch {
    return json;
  }
}

async function fromPdf(bytes: Uint8Array, links: Links): Promise<string> {
  const { extractLinks, extractText, getDocumentProxy } = await import('unpdf');
  try {
    const pdf = await getDocumentProxy(new Uint8Array(bytes), { verbosity: 0 });
    try {
      const { text: pages } = await extractText(pdf);
      for (const link of (await extractLinks(pdf)).links.flat()) links.add(link);
      return pages.join('\n\n');
    } finally {
      await pdf.loadingTask.destroy();
    }
  } catch (thrown) {
    throw unreadable(`the PDF cannot be read: ${errorText(thrown)}`);
  }
}

function textOf(bytes: Uint8Array, mediaType: string, links: Links): string | Promise<string> {
  if (mediaType === 'application/pdf') return fromPdf(bytes, links);
  const text = decodeText(bytes);
  if (/html/.test(mediaType)) return fromHtml(text, links);
  if (mediaType === 'text/markdown') return fromMarkdown(text, links);
  return mediaType.endsWith('json') ? fromJson(text) : text;
}

/** A CID in running text, with the path that follows it. */
const mentions = new RegExp(`${cidPattern.source}(?:/[^\\s<>"')\\]]{0,1000}[\\w/])?`, 'g');

export async function extract(bytes: Uint8Array, mediaType: string): Promise<Extracted> {
  const links: Links = new Set();
  const found = await textOf(bytes, mediaType, links);
  if (found.length > textCharactersMax)
    throw unreadable(`the text has ${found.length} characters; the limit is ${textCharactersMax}`);
  const text = found
    .toWellFormed()
    .normalize('NFKC')
    .replace(/\r\n?/g, '\n')
    .replace(/[^\P{Cc}\n\t]/gu, ' ')
    .trim();
  for (const [mention] of text.matchAll(mentions)) if (links.add(mention).size > linksMax) break;
  return {
    sections: cut(text, sectionCharactersMax).map((piece) => piece.text),
    links: [...links].filter((link) => link.length <= 2048).slice(0, linksMax),
  };
}
