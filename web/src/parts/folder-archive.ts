/** Packs a dropped folder as tar. The blob refers to the files, so they are not read into memory. */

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

export const fileOf = (found: FileSystemEntry): Promise<File> =>
  new Promise((resolve, reject) => (found as FileSystemFileEntry).file(resolve, reject));

async function* partsOf(folder: FileSystemEntry, above: string): AsyncGenerator<BlobPart> {
  const reader = (folder as FileSystemDirectoryEntry).createReader();
  const next = () =>
    new Promise<FileSystemEntry[]>((resolve, reject) => reader.readEntries(resolve, reject));
  for (let page = await next(); page.length > 0; page = await next())
    for (const child of page) {
      yield* entry(above + child.name, child.isFile ? await fileOf(child) : null);
      if (child.isDirectory) yield* partsOf(child, `${above}${child.name}/`);
    }
}

export async function archiveOf(folder: FileSystemEntry): Promise<Blob> {
  const parts: BlobPart[] = [];
  for await (const part of partsOf(folder, '')) parts.push(part);
  return new Blob([...parts, new Uint8Array(2 * blockBytes)], { type: 'application/x-tar' });
}
