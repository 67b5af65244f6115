/** Decides a file's media type from its first bytes and its name. */

import { isomorphicDecode, legacyHookDecode } from '@exodus/bytes/encoding-lite.js';
import { fileTypeFromBuffer } from 'file-type';
import mime from 'mime';
import { unknownType } from '../file-extensions.ts';

/** Enough for every signature that `file-type` knows. */
export const headBytes = 4100;

const officeOpenXml = 'application/vnd.openxmlformats-officedocument';

/** The usual type of the documents that keep their parts in each folder. */
export const officeTypes = {
  word: `${officeOpenXml}.wordprocessingml.document`,
  xl: `${officeOpenXml}.spreadsheetml.sheet`,
  ppt: `${officeOpenXml}.presentationml.presentation`,
} as const;

/** The documents that are ZIP files. */
export const zippedTypes = [
  /officedocument\.(wordprocessing|spreadsheet|presentation)ml\.[a-z]+$/,
  /\.ms-(word|excel|powerpoint)\.(?!sheet\.binary)\w+\.macroenabled\.12$/i,
  /\.opendocument\.(text|spreadsheet|presentation|graphics)(-template)?$|epub\+zip$/,
];

const textTypes =
  /^text\/|html|[/+](rfc822|mbox|json|x-ndjson|jsonl|xml|yaml|toml|javascript|sql|x-sh|x-tex)$/;

const typeOfName = (name: string): string | null =>
  /\.(jsonl|ndjson)$/i.test(name) ? 'application/x-ndjson' : mime.getType(name);

// biome-ignore lint/suspicious/noControlCharactersInRegex: they are what is counted
const controls = /[\x00-\x08\x0e-\x19\x1c-\x1f]/g;

/** Whether the start of a file has hardly any control characters. */
const looksLikeText = (head: string): boolean =>
  (head.match(controls)?.length ?? 0) <= head.length / 100;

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

/** A longer file is judged by the tokens in its head. */
function isJson(text: string, isWhole: boolean): boolean {
  if (!/^\s*[[{]/.test(text)) return false;
  if (!isWhole) {
    const bare = text.replace(/"([^"\\\n]|\\.)*("|\\?$)|true|false|null/g, '0');
    // Values that follow each other without a comma are lines of a log.
    return /^[\s\d{}[\],:.eE+-]*[a-z]{0,4}$/.test(bare) && !/[\]}]\s*[[{\d]/.test(bare);
  }
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

function typeOfText(named: string | null, head: string, isWhole: boolean): string {
  const text = head.replace(/\r(?!\n)/g, '\n');
  if (text.trimStart().startsWith('{\\rtf')) return 'application/rtf';
  if (text.search(mailboxSeparator) === 0) return 'application/mbox';
  if (emlxLength.test(text) && isMail(text.replace(emlxLength, ''))) return 'message/rfc822';
  if (named === 'application/pdf') return named;
  if (named !== null && textTypes.test(named)) return named;
  const markup = text.replace(/^(\s|<\?xml[^>]*>|<!--(?:(?!-->).)*-->)*/s, '');
  if (/^<svg[\s>]/i.test(markup)) return 'image/svg+xml';
  if (/^<(!doctype html|html|head|body)[\s>]/i.test(markup)) return 'text/html';
  if (/^\s*<\?xml\b/.test(text)) return 'application/xml';
  if (/^\s*BEGIN:VCALENDAR\b/i.test(text)) return 'text/calendar';
  if (/^\s*BEGIN:VCARD\b/i.test(text)) return 'text/vcard';
  if (isMail(text)) return 'message/rfc822';
  // Without a known name, such as a pin made by CID. `.ts` would otherwise be video.
  return named === null && isJson(text, isWhole) ? 'application/json' : 'text/plain';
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

/** `head` has at least the first `headBytes` of the file. Without a name, only the bytes decide. */
export async function detectMediaType(name: string, head: Uint8Array): Promise<string> {
  const named = typeOfName(name);
  const start = isomorphicDecode(head.subarray(0, 8));
  if (start.startsWith('%PDF-')) return 'application/pdf';
  const isZip = start.startsWith('PK\x03\x04');
  // Such a document is a ZIP file, or a compound file if it is encrypted.
  const isContainer = isZip || start.startsWith('\xd0\xcf\x11\xe0');
  if (isContainer && named !== null && zippedTypes.some((type) => type.test(named))) return named;
  const text = legacyHookDecode(head);
  if (!isContainer && looksLikeText(text)) return typeOfText(named, text, head.length < headBytes);
  const found = (await fileTypeFromBuffer(head).catch(() => undefined))?.mime;
  if (isZip && (found ?? 'application/zip') === 'application/zip') return typeOfZip(head);
  // A log that was truncated while it was open has runs of zeros.
  const fitsName = !textTypes.test(named ?? '') || looksLikeText(text.replaceAll('\0', ''));
  return found ?? (fitsName ? named : null) ?? unknownType;
}
