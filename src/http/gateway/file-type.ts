/** Finds the media type of a served file from its name, or else from its first bytes. */

import { fileTypeFromBuffer } from 'file-type';
import { apiTypeOf, typeByExtension, unknownType } from '../../base/file-extensions.ts';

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

async function sniffed(head: Uint8Array): Promise<string> {
  const text = textOf(head);
  if (text !== null && /^\s*(<\?xml[^>]*>\s*)?<svg[\s>]/i.test(text)) return 'image/svg+xml';
  if (text !== null && /^\s*<(!doctype html|html|head|body)[\s>]/i.test(text)) return 'text/html';
  if (text !== null && !/^(%PDF-|<\?xml)/.test(text)) return 'text/plain';
  const found = await fileTypeFromBuffer(head).catch(() => undefined);
  return found?.mime ?? unknownType;
}

export async function fileTypeOf(
  name: string,
  readHead: () => Promise<Uint8Array>,
): Promise<string> {
  const type = typeByExtension(name) ?? (await sniffed(await readHead()));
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
