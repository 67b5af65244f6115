/** Reads calendars (iCalendar) and contacts (vCard), whose lines are folded and escaped. */
import { getBOMEncoding, legacyHookDecode } from '@exodus/bytes/encoding-browser.js';
import { charsetNamed } from '#base/charset.ts';
import { addLine, type TextSink } from '../text-sink.ts';

const fold = /(?:\r\n?|\n)[ \t]/g;

/**
 * A space before a fold is a part of the text, unless a copy has added it to every line.
 * The first line shows that, because no writer ends it with a space.
 */
function withoutFolds(text: string): string {
  const padding = /^[^:]{0,20}BEGIN:\w+([ \t]{1,80})[\r\n]/i.exec(text)?.[1];
  const unpadded =
    padding === undefined ? text : text.replace(new RegExp(`${padding}(?=[\r\n])`, 'g'), '');
  return unpadded.replace(fold, '');
}

/** A fold may be in the middle of a character, so it is removed before the bytes are decoded. */
export const unfolded = (bytes: Uint8Array): Uint8Array =>
  !getBOMEncoding(bytes)?.startsWith('utf-16')
    ? Buffer.from(withoutFolds(Buffer.from(bytes).toString('latin1')), 'latin1')
    : bytes;

/** Phones export contacts in vCard 2.1, which has this encoding for anything but ASCII. */
function fromQuotedPrintable(line: string): string {
  const charset = charsetNamed(/;CHARSET=([\w-]+)/i.exec(line)?.[1] ?? '') ?? 'utf-8';
  const start = line.indexOf(':');
  const value = line
    .slice(start)
    .replace(/(?:=[\dA-F]{2})+/g, (run) =>
      legacyHookDecode(Buffer.from(run.replaceAll('=', ''), 'hex'), charset),
    );
  return line.slice(0, start) + value;
}

export function readCards(text: string, sink: TextSink): void {
  const lines = withoutFolds(text)
    .split(/\r\n?|\n/)
    .values();
  for (let line of lines) {
    const [property = ''] = line.split(':', 1);
    if (/;ENCODING=(B|BASE64)\b/i.test(property) || /^[^:]*:data:/.test(line)) continue;
    if (/QUOTED-PRINTABLE/i.test(property)) {
      const parts = [line];
      while (parts.at(-1)?.endsWith('=')) parts.push(lines.next().value ?? '');
      line = fromQuotedPrintable(parts.map((part) => part.replace(/=$/, '')).join(''));
    }
    addLine(
      sink,
      line.replace(/\\([nN,;\\])/g, (_, sign: string) => (/n/i.test(sign) ? '\n' : sign)),
    );
  }
}
