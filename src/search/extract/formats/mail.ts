/** Reads a mail or a mailbox: the main headers, the body and the attachments. */
import PostalMime, { type Address } from 'postal-mime';
import { decodeText } from '../decode-text.ts';
import { mailboxSeparator } from '../media-type.ts';
import { addLine, type TextSink } from '../text-sink.ts';
import { readHtml } from './html.ts';

/** Adds the text of an attached file, if it has any. */
export type ReadAttachment = (name: string, bytes: Uint8Array) => Promise<void>;

const addressText = (address: Address): string =>
  [address.name, ...(address.group?.map(addressText) ?? [address.address])]
    .filter(Boolean)
    .join(' ');

/** A mail that was saved by an editor, or names no charset, is decoded like other text. */
function sourceOf(bytes: Uint8Array): Uint8Array | string {
  const { text, charset } = decodeText(bytes, { detects: false });
  if (charset.startsWith('utf') && !text.includes('\ufffd'))
    return text.trimStart().replace(/\r(?!\n)/g, '\n');
  return /charset\s*=/i.test(text) ? bytes : decodeText(bytes).text.trimStart();
}

export async function readMail(
  bytes: Uint8Array,
  sink: TextSink,
  readAttachment: ReadAttachment,
): Promise<void> {
  const source = sourceOf(bytes);
  const mail = await PostalMime.parse(source);
  const { from, to = [], cc = [], subject, date, text = '', html } = mail;
  const addresses = (list: readonly Address[]): string => list.map(addressText).join(', ');
  const headers = Object.entries({
    Subject: subject,
    From: from && addressText(from),
    To: addresses(to),
    Cc: addresses(cc),
    Date: date?.replace(/T.*/, ''),
  }).filter(([, value]) => value);
  // It is named like a mail, but is none.
  if (headers.length === 0 && html === undefined) return sink.add(decodeText(bytes).text);
  for (const [name, value] of headers) addLine(sink, `${name}: ${value}`);
  sink.separate('\n\n');
  // The plain alternative is often only a note that the mail is in HTML.
  if (html === undefined) sink.add(text);
  else readHtml(html, sink);
  for (const { filename, content } of mail.attachments) {
    sink.separate('\n\n');
    addLine(sink, filename ?? '');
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
