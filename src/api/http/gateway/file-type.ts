/** Finds the media type of a served file from its name, or else from its first bytes. */

import { apiTypeOf, typeByExtension, unknownType } from '#base/file-extensions.ts';
import { detectMediaType } from '#base/system/media-type.ts';

/** Mirrors keep the names of the programs that made their pages. */
const programEnding = /\.(php\d?|phtml|aspx?|jsp|cfm|cgi|pl)$/i;

function typeByName(name: string): string | null {
  // Browsers run no script that has the table's type for it.
  if (/\.cjs$/i.test(name)) return 'text/javascript';
  return programEnding.test(name) ? null : typeByExtension(name);
}

export async function fileTypeOf(
  name: string,
  readHead: () => Promise<Uint8Array>,
): Promise<string> {
  const type = typeByName(name) ?? (await detectMediaType('', await readHead()));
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
