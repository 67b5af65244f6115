/** Reads calendars (iCalendar) and contacts (vCard), whose lines are folded and escaped. */
import { charsetOf, decodeAs, wideCharsetOf } from '../decode-text.ts';
import { addLine, type TextSink } from '../text-sink.ts';

const fold = /\r?\n[ \t]/g;

/** A fold may be in the middle of a character, so it is removed before the bytes are decoded. */
export const unfolded = (bytes: Uint8Array): Uint8Array =>
  wideCharsetOf(bytes) === null
    ? Buffer.from(Buffer.from(bytes).toString('latin1').replace(fold, ''), 'latin1')
    : bytes;

/** Phones export contacts in vCard 2.1, which has this encoding for anything but ASCII. */
function fromQuotedPrintable(line: string): string {
  const charset = charsetOf(/;CHARSET=([\w-]+)/i.exec(line)?.[1] ?? '') ?? 'utf-8';
  const start = line.indexOf(':');
  const value = line
    .slice(start)
    .replace(/(?:=[\dA-F]{2})+/g, (run) =>
      decodeAs(Buffer.from(run.replaceAll('=', ''), 'hex'), charset),
    );
  return line.slice(0, start) + value;
}

export function readCards(text: string, sink: TextSink): void {
  const lines = text
    .replace(fold, '')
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
