/** Decides a file's media type from its first bytes and its name, and which reader it has. */
import { fileTypeFromBuffer } from 'file-type';
import mime from 'mime';
import { decodeText } from './decode-text.ts';

const officeOpenXml = 'application/vnd.openxmlformats-officedocument';
/** The usual type of the documents that keep their parts in each folder. */
export const officeTypes = {
  word: `${officeOpenXml}.wordprocessingml.document`,
  xl: `${officeOpenXml}.spreadsheetml.sheet`,
  ppt: `${officeOpenXml}.presentationml.presentation`,
} as const;

/** The first pattern that matches a media type names its format. */
const formats = [
  ['pdf', /^application\/pdf$/],
  ['zipped', /officedocument\.(wordprocessing|spreadsheet|presentation)ml\.[a-z]+$/],
  ['zipped', /\.ms-(word|excel|powerpoint)\.(?!sheet\.binary)\w+\.macroenabled\.12$/i],
  ['zipped', /\.opendocument\.(text|spreadsheet|presentation|graphics)(-template)?$|epub\+zip$/],
  ['rtf', /\/rtf$/],
  ['mail', /^message\/rfc822$/],
  ['mailbox', /^application\/mbox$/],
  ['cards', /^text\/(calendar|(x-)?vcard|x-vcalendar)$/],
  ['html', /html/],
  ['markdown', /^text\/markdown$/],
  ['json', /[/+](json|x-ndjson|jsonl)$/],
  ['xml', /[/+]xml$/],
  ['plain', /^text\/|[/+](yaml|toml|javascript|sql|x-sh|x-tex)$/],
] as const;
export type Format = (typeof formats)[number][0];

/** null if files of this type have no text that can be read. */
export const formatOf = (mediaType: string): Format | null =>
  formats.find(([, pattern]) => pattern.test(mediaType))?.[0] ?? null;

const isTextual = (mediaType: string): boolean =>
  ![null, 'pdf', 'zipped'].includes(formatOf(mediaType));

const typeOfName = (name: string): string | null =>
  /\.(jsonl|ndjson)$/i.test(name) ? 'application/x-ndjson' : mime.getType(name);

// biome-ignore lint/suspicious/noControlCharactersInRegex: they are what is counted
const controls = /[\x00-\x08\x0e-\x19\x1c-\x1f]/g;

/** Whether the start of a file has hardly any control characters. */
const looksLikeText = (head: string): boolean =>
  (head.match(controls)?.length ?? 0) <= head.length / 100;

/** A log that was truncated while open has runs of zeros, and C programs end text with one. */
function looksLikeTextWithZeros(head: string, isNamedAsText: boolean): boolean {
  const runs = head.split(/\0+/);
  const rest = runs.join('');
  const hasFewRuns = runs.length <= Math.max(4, rest.length / 100);
  return hasFewRuns && looksLikeText(rest) && (isNamedAsText || /\p{L}{3}.* \p{L}{3}/u.test(rest));
}

function isMail(text: string): boolean {
  const [headers = ''] = text.split(/\r?\n\r?\n/, 1);
  const known = /^(from|to|date|subject|received|return-path|message-id|mime-version):/gim;
  const hasOnlyHeaders = !/^(?![\w-]+:|[ \t]|$)/m.test(headers.replace(/\r|\n[^\n]*$/g, ''));
  return hasOnlyHeaders && /@/.test(headers) && (headers.match(known)?.length ?? 0) >= 3;
}

/** Apple Mail writes the length of a mail on a line before it. */
export const emlxLength = /^\s*\d+[ \t]*\r?\n(?=[\w-]+:)/;

const fromLine = String.raw`From(?:(?: |\xc2?\xa0).*)?\r?\n`;
const usualNames = 'from|to|date|subject|received|return-path|message-id|mime-version';
const usualHeader = String.raw`(?i:${usualNames}|delivered-to|content-type|x-[\w-]+):`;
const headerBlock = String.raw`(?:[\w-]+:.*\r?\n(?:[ \t].*\r?\n){0,100}){0,20}?${usualHeader}`;

/**
 * The line before each mail of a mailbox, in text or in UTF-8 read as Latin-1. It may lack the
 * address and the date, and be followed by the quoted line of an earlier mailbox. A copy from a
 * page or a terminal may have no-break spaces or colours in it.
 */
export const mailboxSeparator = new RegExp(
  String.raw`^(?:\x1b\[[\d;]*m)*${fromLine}(?:>+${fromLine}){0,10}(?=${headerBlock})`,
  'm',
);

function typeOfText(named: string | null, head: string): string {
  const text = head.replace(/\r(?!\n)/g, '\n');
  if (text.trimStart().startsWith('{\\rtf')) return 'application/rtf';
  if (text.search(mailboxSeparator) === 0) return 'application/mbox';
  if (emlxLength.test(text) && isMail(text.replace(emlxLength, ''))) return 'message/rfc822';
  if (named === 'application/pdf') return named;
  if (named !== null && isTextual(named) && formatOf(named) !== 'rtf') return named;
  if (/^\s*(<\?xml[^>]*>\s*)?<(!doctype html|html)\b/i.test(text)) return 'text/html';
  if (/^\s*<\?xml\b/.test(text)) return 'application/xml';
  if (/^\s*BEGIN:VCALENDAR\b/i.test(text)) return 'text/calendar';
  if (/^\s*BEGIN:VCARD\b/i.test(text)) return 'text/vcard';
  if (isMail(text)) return 'message/rfc822';
  // Without a known name, such as a pin made by CID. `.ts` would otherwise be video.
  return named === null && /^\s*(\{\s*"|\[\s*[{"])/.test(text) ? 'application/json' : 'text/plain';
}

/** The start of a ZIP file may not tell which document it is. Its reader corrects the type. */
function typeOfZip(head: Uint8Array): string {
  const names = Buffer.from(head).toString('latin1');
  const folder = /\0(word|xl|ppt)\//i.exec(names)?.[1]?.toLowerCase() as
    | keyof typeof officeTypes
    | undefined;
  const isOffice = /\0(\[Content_Types\]\.xml|_rels\/\.rels|docProps\/)/.test(names);
  return folder !== undefined || isOffice ? officeTypes[folder ?? 'word'] : 'application/zip';
}

export async function detectMediaType(name: string, head: Uint8Array): Promise<string> {
  const named = typeOfName(name);
  const start = Buffer.from(head.subarray(0, 8)).toString('latin1');
  if (start.startsWith('%PDF-')) return 'application/pdf';
  const isZip = start.startsWith('PK\x03\x04');
  // Such a document is a ZIP file, or a compound file if it is encrypted.
  const isContainer = isZip || start.startsWith('\xd0\xcf\x11\xe0');
  if (isContainer && named !== null && formatOf(named) === 'zipped') return named;
  const { text } = decodeText(head, { detects: false });
  if (!isContainer && looksLikeText(text)) return typeOfText(named, text);
  const found = (await fileTypeFromBuffer(head).catch(() => undefined))?.mime;
  if (isZip && (found ?? 'application/zip') === 'application/zip') return typeOfZip(head);
  if (found !== undefined) return found;
  if (named !== null && !isTextual(named)) return named;
  const isText = looksLikeTextWithZeros(text, named !== null);
  return isText ? typeOfText(named, text) : 'application/octet-stream';
}
