/**
 * Extracts the text and the link targets of a file, by its media type. The reader of a format, with
 * its library, is loaded when the first such file comes.
 */
import { AgentError, errorText } from '../../base/error.ts';
import { cut, sectionCharactersMax } from '../plan/chunks.ts';
import { cidPattern } from '../plan/links.ts';
import { normalizeText } from '../plan/normalize.ts';
import { decodeText } from './decode-text.ts';
import { attachmentDepthMax, headBytes } from './limits.ts';
import { type Format, formatOf, mediaTypeOf } from './media-type.ts';
import { createTextSink, type TextSink, unreadable } from './text-sink.ts';

export interface Extracted {
  /** The whole file may show another type than its first bytes. */
  readonly mediaType: string;
  /** The file is UTF-8 text that can be read as it is. */
  readonly isPlain: boolean;
  readonly sections: readonly string[];
  readonly links: readonly string[];
}

interface Source {
  readonly bytes: Uint8Array;
  readonly mediaType: string;
  /** How many mails it is attached to. */
  readonly depth: number;
}

/** Resolves with what it has learned about the file. */
type Reader = (source: Source, sink: TextSink) => Promise<Partial<Extracted> | undefined>;

const decoding =
  (load: () => Promise<(text: string, sink: TextSink) => void>): Reader =>
  async ({ bytes }, sink) => {
    const { text, charset } = decodeText(bytes);
    (await load())(text.replace(/\0+/g, ' '), sink);
    return { isPlain: charset === 'utf-8' && !text.includes('\0') };
  };

const mailReader =
  (name: 'readMail' | 'readMailbox'): Reader =>
  async ({ bytes, depth }, sink) => {
    const readAttachment = async (file: string, attached: Uint8Array): Promise<void> => {
      if (depth >= attachmentDepthMax) return;
      const mediaType = await mediaTypeOf(file, attached.subarray(0, headBytes));
      const own = createTextSink();
      // An attachment that cannot be read must not cost the mail its text.
      await read({ bytes: attached, mediaType, depth: depth + 1 }, own).catch(() => undefined);
      sink.add(own.text());
    };
    return void (await (await import('./formats/mail.ts'))[name](bytes, sink, readAttachment));
  };

/** The reader of each format, and what an error calls its files. */
const readers: Readonly<Record<Format, readonly [string, Reader]>> = {
  plain: ['text', decoding(async () => (text, sink) => sink.add(text))],
  html: ['HTML', decoding(async () => (await import('./formats/html.ts')).readHtml)],
  markdown: [
    'Markdown',
    decoding(async () => (await import('./formats/markdown.ts')).readMarkdown),
  ],
  json: ['JSON', decoding(async () => (await import('./formats/json.ts')).readJson)],
  xml: ['XML', decoding(async () => (await import('./formats/xml.ts')).readXml)],
  mail: ['mail', mailReader('readMail')],
  mailbox: ['mailbox', mailReader('readMailbox')],
  pdf: [
    'PDF',
    async ({ bytes }, sink) => void (await (await import('./formats/pdf.ts')).readPdf(bytes, sink)),
  ],
  rtf: [
    'RTF',
    async ({ bytes }, sink) => void (await import('./formats/rtf.ts')).readRtf(bytes, sink),
  ],
  zipped: [
    'document',
    async ({ bytes, mediaType }, sink) => ({
      mediaType: await (await import('./formats/zipped.ts')).readZipped(bytes, mediaType, sink),
    }),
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
  return { mediaType, isPlain: false, ...learned, sections, links: sink.links() };
}
