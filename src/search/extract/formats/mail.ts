/** Reads a mail or a mailbox: the main headers, the body and the attachments. */

import { getBOMEncoding, legacyHookDecode } from '@exodus/bytes/encoding-browser.js';
import PostalMime, { type Address } from 'postal-mime';
import { emlxLength, mailboxSeparator } from '#base/system/media-type.ts';
import { addLine, createTextSink, type ReadAttachment, type TextSink } from '../text-sink.ts';
import { readHtml } from './html.ts';

const addressText = (address: Address): string =>
  [address.name, ...(address.group?.map(addressText) ?? [address.address])]
    .filter(Boolean)
    .join(' ');

const whiteSpace = Buffer.from(' \t\r\n');
const lineFeed = 0x0a;
const carriageReturn = 0x0d;
const asLineFeed = (byte: number): number => (byte === carriageReturn ? lineFeed : byte);

/** The parts of a mail declare their own charsets, unless an editor has saved it with a mark. */
function sourceOf(saved: Uint8Array): Uint8Array {
  const bytes = getBOMEncoding(saved) === null ? saved : Buffer.from(legacyHookDecode(saved));
  const source = bytes.subarray(
    Math.max(
      0,
      bytes.findIndex((byte) => !whiteSpace.includes(byte)),
    ),
  );
  // Beside line feeds, a lone CR may be a byte of an attachment that is not encoded.
  return source.includes(lineFeed) ? source : source.map(asLineFeed);
}

/** Apple Mail has a length before the mail, and a property list after it. */
function withoutEmlxFrame(bytes: Uint8Array): Uint8Array {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const start = emlxLength.exec(buffer.toString('latin1', 0, 200))?.[0].length;
  if (start === undefined) return bytes;
  const end = buffer.lastIndexOf('<?xml');
  return buffer.subarray(start, end > start && buffer.includes('<plist', end) ? end : undefined);
}

const wordsOf = (text: string): string[] => text.toLowerCase().match(/[\p{L}\p{N}]+/gu) ?? [];

/** The plain alternative mostly repeats the HTML, so only its lines with other words are added. */
function readAlternatives(html: string, plain: string, sink: TextSink): void {
  const shown = createTextSink();
  readHtml(html, { ...shown, link: sink.link });
  const text = shown.text();
  sink.add(text);
  const known = new Set(wordsOf(text));
  for (const line of plain.split('\n'))
    if (wordsOf(line).some((word) => !known.has(word))) addLine(sink, line);
}

export async function readMail(
  bytes: Uint8Array,
  sink: TextSink,
  readAttachment: ReadAttachment,
): Promise<void> {
  const mail = await PostalMime.parse(withoutEmlxFrame(sourceOf(bytes)));
  const { from, to = [], cc = [], bcc = [], replyTo = [], subject, date, text = '', html } = mail;
  const addresses = (list: readonly Address[]): string => list.map(addressText).join(', ');
  const headers = Object.entries({
    Subject: subject,
    From: from && addressText(from),
    To: addresses(to),
    Cc: addresses(cc),
    Bcc: addresses(bcc),
    'Reply-To': addresses(replyTo),
    Date: date?.replace(/T.*/, ''),
  }).filter(([, value]) => value);
  // The file is named like a mail, but is none.
  if (headers.length === 0 && html === undefined && mail.attachments.length === 0)
    return sink.add(legacyHookDecode(bytes));
  for (const [name, value] of headers) addLine(sink, `${name}: ${value}`);
  sink.separate('\n\n');
  if (html === undefined) sink.add(text);
  else readAlternatives(html, text, sink);
  for (const { filename, mimeType, content } of mail.attachments) {
    sink.separate('\n\n');
    addLine(sink, filename ?? '');
    if (/pkcs7-mime$|pgp-encrypted$/.test(mimeType)) sink.omit('it is encrypted or sealed');
    else if (!mimeType.endsWith('-signature'))
      await readAttachment(filename ?? '', new Uint8Array(content as ArrayBuffer));
  }
}

export async function readMailbox(
  bytes: Uint8Array,
  sink: TextSink,
  readAttachment: ReadAttachment,
): Promise<void> {
  // Each mail may have its own charset, so the bytes are split undecoded.
  const all = Buffer.from(sourceOf(bytes)).toString('latin1');
  for (const mail of all.split(mailboxSeparator)) {
    const unquoted = mail.replace(/^>(>*From )/gm, '$1');
    if (mail !== '') await readMail(Buffer.from(unquoted, 'latin1'), sink, readAttachment);
    sink.separate('\n\n');
  }
}
