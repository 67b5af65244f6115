/**
 * Extracts the text and the link targets of a file, by its media type. The reader of a format, with
 * its library, is loaded when the first such file comes.
 */
import { isUtf8 } from 'node:buffer';
import { legacyHookDecode } from '@exodus/bytes/encoding-browser.js';
import { charsetOf } from '#base/charset.ts';
import { AgentError, errorText } from '#base/error.ts';
import { detectMediaType } from '#base/system/media-type.ts';
import { cut, sectionCharactersMax } from '../plan/chunks.ts';
import { cidPattern } from '../plan/links.ts';
import { normalizeText } from '../plan/normalize.ts';
import { attachmentDepthMax, sniffedBytes } from './limits.ts';
import { type Format, formatOf } from './readable-types.ts';
import { createTextSink, type ReadAttachment, type TextSink, unreadable } from './text-sink.ts';

export interface Extracted {
  /** The whole file may show another type than its first bytes. */
  readonly mediaType: string;
  /** The file is UTF-8 text that can be read as it is. */
  readonly isPlain: boolean;
  readonly sections: readonly string[];
  readonly links: readonly string[];
  /** Why a part of the file was not read, or null. */
  readonly unread: string | null;
}

interface Source {
  readonly bytes: Uint8Array;
  readonly mediaType: string;
  /** How many files it is attached to. */
  readonly depth: number;
}

/** Resolves with what it has learned about the file. */
type Reader = (source: Source, sink: TextSink) => Promise<Partial<Extracted> | undefined>;

const decoding =
  (load: () => Promise<(text: string, sink: TextSink) => void>): Reader =>
  async ({ bytes, mediaType }, sink) => {
    const charset = charsetOf(bytes, mediaType);
    const text = legacyHookDecode(bytes, charset);
    (await load())(text.replace(/\0+/g, ' '), sink);
    if (charset !== 'utf-8') return { isPlain: false };
    const isValid = isUtf8(bytes);
    if (!isValid) sink.omit('some bytes are not UTF-8; save it in that encoding');
    return { isPlain: isValid && !text.includes('\0') };
  };

/** Nobody expects text from a logo or a recording. */
const textlessTypes = /^(image|audio|video|font)\//;

function attachmentReader({ depth }: Source, sink: TextSink): ReadAttachment {
  return async (name, bytes) => {
    const omit = (why: string): void =>
      sink.omit(`${name.slice(0, 100) || 'an attachment'}: ${why}`);
    const mediaType = await detectMediaType(name, bytes.subarray(0, sniffedBytes));
    if (bytes.length === 0 || (formatOf(mediaType) === null && textlessTypes.test(mediaType)))
      return;
    if (formatOf(mediaType) === null) return omit(`no text is read from the type ${mediaType}`);
    if (depth >= attachmentDepthMax)
      return omit(`attachments are read only ${attachmentDepthMax} levels deep`);
    const own = createTextSink();
    // An attachment that cannot be read must not cost the outer file its text.
    const failure = await read({ bytes, mediaType, depth: depth + 1 }, own).then(
      () => null,
      errorText,
    );
    const why = failure ?? own.unread();
    if (why !== null) omit(why);
    sink.separate('\n');
    sink.add(own.text());
    for (const link of own.links()) if (link.includes(':')) sink.link(link);
  };
}

const mailReader =
  (name: 'readMail' | 'readMailbox'): Reader =>
  async (source, sink) => {
    const reader = (await import('./formats/mail.ts'))[name];
    return void (await reader(source.bytes, sink, attachmentReader(source, sink)));
  };

/** The reader of each format, and what an error calls its files. */
const readers: Readonly<Record<Format, readonly [string, Reader]>> = {
  plain: ['text', decoding(async () => (text, sink) => sink.add(text))],
  html: ['HTML', decoding(async () => (await import('./formats/html.ts')).readHtml)],
  markdown: [
    'Markdown',
    decoding(async () => (await import('./formats/markdown.ts')).readMarkdown),
  ],
  cards: [
    'calendar or card',
    async (source, sink) => {
      const { readCards, unfolded } = await import('./formats/cards.ts');
      return decoding(async () => readCards)({ ...source, bytes: unfolded(source.bytes) }, sink);
    },
  ],
  json: ['JSON', decoding(async () => (await import('./formats/json.ts')).readJson)],
  xml: ['XML', decoding(async () => (await import('./formats/xml.ts')).readXmlText)],
  mail: ['mail', mailReader('readMail')],
  mailbox: ['mailbox', mailReader('readMailbox')],
  pdf: [
    'PDF',
    async (source, sink) => {
      const { readPdf } = await import('./formats/pdf.ts');
      return void (await readPdf(source.bytes, sink, attachmentReader(source, sink)));
    },
  ],
  rtf: [
    'RTF',
    async ({ bytes }, sink) => void (await import('./formats/rtf.ts')).readRtf(bytes, sink),
  ],
  zipped: [
    'document',
    async (source, sink) => {
      const { readZipped } = await import('./formats/zipped.ts');
      const document = { sink, readAttachment: attachmentReader(source, sink) };
      return { mediaType: await readZipped(source.bytes, source.mediaType, document) };
    },
  ],
};

async function read(source: Source, sink: TextSink): ReturnType<Reader> {
  const format = formatOf(source.mediaType);
  if (format === null) return undefined;
  const [noun, reader] = readers[format];
  try {
    return await reader(source, sink);
  } catch (thrown) {
    if (thrown instanceof AgentError && thrown.code === 'too-large') throw thrown;
    throw unreadable(`the ${noun} cannot be read: ${errorText(thrown).slice(0, 300)}`);
  }
}

/** A CID in running text, with the path that follows it. */
const mentions = new RegExp(`${cidPattern.source}(?:/[^\\s<>"')\\]]{0,1000}[\\w/])?`, 'g');

/** Throws `bad-request` or `too-large` for a file that cannot be read. */
export async function extract(bytes: Uint8Array, mediaType: string): Promise<Extracted> {
  const sink = createTextSink();
  const learned = bytes.length === 0 ? {} : await read({ bytes, mediaType, depth: 0 }, sink);
  const text = normalizeText(sink.text()).trim();
  for (const [mention] of text.matchAll(mentions)) sink.link(mention);
  const sections = cut(text, sectionCharactersMax).map((piece) => piece.text);
  const found = { sections, links: sink.links(), unread: sink.unread() };
  return { mediaType, isPlain: false, ...learned, ...found };
}
