/** Packs a local folder as tar. The blob refers to the files, so they are not read into memory. */
import type { LocalFolder } from './chosen-files.ts';

const blockBytes = 512;
const encoder = new TextEncoder();

const padding = (bytes: number): Uint8Array<ArrayBuffer> =>
  new Uint8Array(-bytes & (blockBytes - 1));

function header(type: string, bytes: number): Uint8Array<ArrayBuffer> {
  const block = new Uint8Array(blockBytes);
  const put = (at: number, text: string): void => block.set(encoder.encode(text), at);
  put(0, 'entry');
  put(100, '0000644');
  put(
    124,
    Math.min(bytes, 8 ** 11 - 1)
      .toString(8)
      .padStart(11, '0'),
  );
  put(148, `        ${type}`);
  put(257, 'ustar\u000000');
  put(
    148,
    `${block
      .reduce((sum, byte) => sum + byte, 0)
      .toString(8)
      .padStart(6, '0')}\0`,
  );
  return block;
}

/** A PAX record begins with its own length. */
function record(name: string, value: string | number): string {
  const text = ` ${name}=${value}\n`;
  const bytes = encoder.encode(text).length;
  return `${bytes + String(bytes + String(bytes).length).length}${text}`;
}

/** Path and size go into a PAX header, which has no limit for either. */
function entry(path: string, file: File | null): BlobPart[] {
  const size = file?.size ?? 0;
  const pax = encoder.encode(record('path', path) + record('size', size));
  const start = [header('x', pax.length), pax, padding(pax.length), header(file ? '0' : '5', size)];
  return [...start, file ?? '', padding(size)];
}

function* partsOf(folder: LocalFolder, above: string): Generator<BlobPart> {
  for (const [name, child] of folder) {
    yield* entry(above + name, child instanceof File ? child : null);
    if (child instanceof Map) yield* partsOf(child, `${above}${name}/`);
  }
}

export const archiveOf = (folder: LocalFolder): Blob =>
  new Blob([...partsOf(folder, ''), new Uint8Array(2 * blockBytes)]);
