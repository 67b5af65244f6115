/** Finds the media type of a served file from its name, or else from its first bytes. */

import { fileTypeFromBuffer } from 'file-type';
import { apiTypeOf, typeByExtension, unknownType } from '#base/file-extensions.ts';

/** Enough for every signature that `file-type` knows. */
export const headBytes = 4100;

function textOf(head: Uint8Array): string | null {
  try {
    // The head may end inside a character.
    const text = new TextDecoder('utf-8', { fatal: true }).decode(head, { stream: true });
    return text.includes('\0') ? null : text;
  } catch {
    return null;
  }
}

/** Mirrors keep the names of the programs that made their pages. */
const programEnding = /\.(php\d?|phtml|aspx?|jsp|cfm|cgi|pl)$/i;

/** What follows the white space and the comments at the start. Markup may have any encoding. */
function markupOf(head: Uint8Array): string {
  const text = Buffer.from(head).toString('latin1');
  return text.replace(/^(\xef\xbb\xbf)?(\s|<!--(?:(?!-->).)*-->)*/s, '');
}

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

async function sniffed(head: Uint8Array): Promise<string> {
  const markup = markupOf(head);
  if (/^(<\?xml[^>]*>\s*)?<svg[\s>]/i.test(markup)) return 'image/svg+xml';
  if (/^<(!doctype html|html|head|body)[\s>]/i.test(markup)) return 'text/html';
  const text = textOf(head);
  if (text !== null && isJson(text, head.length < headBytes)) return 'application/json';
  if (text !== null && !/^(%PDF-|<\?xml)/.test(text)) return 'text/plain';
  const found = await fileTypeFromBuffer(head).catch(() => undefined);
  return found?.mime ?? unknownType;
}

function typeByName(name: string): string | null {
  // Browsers run no script that has the table's type for it.
  if (/\.cjs$/i.test(name)) return 'text/javascript';
  return programEnding.test(name) ? null : typeByExtension(name);
}

export async function fileTypeOf(
  name: string,
  readHead: () => Promise<Uint8Array>,
): Promise<string> {
  const type = typeByName(name) ?? (await sniffed(await readHead()));
  // A page names its own encoding, which a charset here would override.
  return type.startsWith('text/') && type !== 'text/html' ? `${type}; charset=utf-8` : type;
}

/** The type in `/v1/content`, which never looks at the bytes. */
export function mediaTypeOf(path: string): string {
  const type = apiTypeOf(path);
  // Clients take this type to mean a folder, and would unpack the file.
  if (type === 'application/x-tar') return unknownType;
  return type.startsWith('text/') ? `${type}; charset=utf-8` : type;
}
