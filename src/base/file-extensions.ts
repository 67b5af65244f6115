/** Finds a file's media type from its name, in the table of the package `mime`. */
import mime from 'mime';

export const unknownType = 'application/octet-stream';

/** Returns null for an unknown extension, and for `.ts`, which names video and TypeScript. */
export const typeByExtension = (name: string): string | null =>
  /\.(?!m?ts$)[^./]+$/i.test(name) ? mime.getType(name) : null;

/** The types that our API has always given, where the table has others. */
const ownTypes: Readonly<Record<string, string>> = {
  'text/yaml': 'application/yaml',
  'application/vnd.curl.car': 'application/vnd.ipld.car',
};

/** The type in our own API and records. The gateway uses the table as it is. */
export function apiTypeOf(name: string): string {
  const type = typeByExtension(name) ?? unknownType;
  return ownTypes[type] ?? type;
}
