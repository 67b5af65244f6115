/** Writes a ZIP archive as a stream, without compression. */
import { createZipArchive, ZipEntry } from 'node:zlib';
import { AgentError } from '#base/error.ts';
import { collectBytes } from '#base/system/byte-streams.ts';
import type { TarItem } from './tar-folder.ts';

/** What Node keeps of each entry for the central directory, besides its name. */
const entryBytes = 700;
const reservedAtOnceBytes = 64 * 1024;

/** Node writes the local time, but every member must give the same archive. ZIP begins in 1980. */
function modifiedOf({ attributes }: TarItem): Date {
  const ms = Number(attributes?.mtime ?? 0) * 1000;
  const at = new Date(Math.min(Math.max(ms, Date.UTC(1980, 0)), Date.UTC(2107, 0)));
  return new Date(at.toISOString().slice(0, -1));
}

async function* checked(
  { path, bytes }: TarItem,
  content: Uint8Array | AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  let read = 0;
  for await (const chunk of content instanceof Uint8Array ? [content] : content) {
    read += chunk.length;
    yield chunk;
  }
  if (read !== bytes)
    throw new AgentError('bad-request', `${path} does not have its ${bytes} bytes`);
}

/**
 * `read` gives as many bytes as the item says. `reserve` is told of the memory that the central
 * directory takes, and throws to end an archive with too many entries.
 */
export function writeZip<Item extends TarItem>(
  items: AsyncIterable<Item> | Iterable<Item>,
  read: (item: Item) => Uint8Array | AsyncIterable<Uint8Array>,
  reserve: (bytes: number) => void,
): AsyncIterable<Uint8Array> {
  async function entryOf(item: Item): Promise<ZipEntry> {
    const isFolder = item.type === 'directory';
    // Windows takes a backslash for a separator, so a name with one could leave its folder.
    const name = item.path.replaceAll('\\', '_') + (isFolder ? '/' : '');
    const mode = item.attributes?.mode ?? (isFolder ? 0o755 : 0o644);
    const options = { mode, modified: modifiedOf(item), method: 'store' } as const;
    if (item.bytes === 0) return ZipEntry.createSync(name, new Uint8Array(), options);
    const content = checked(item, read(item));
    if (!item.symlink) return ZipEntry.createStream(name, content, options);
    return ZipEntry.createSymlink(name, `${await collectBytes(content)}`, options);
  }

  async function* entries(): AsyncGenerator<ZipEntry> {
    let unreserved = 0;
    for await (const item of items) {
      yield await entryOf(item);
      unreserved += entryBytes + 3 * item.path.length;
      if (unreserved < reservedAtOnceBytes) continue;
      reserve(unreserved);
      unreserved = 0;
    }
  }

  return createZipArchive(entries());
}
