/** Streams a UnixFS tree as a tar archive, whose one top entry is named by its CID. */
import { once } from 'node:events';
import { PassThrough } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import type { CID } from 'multiformats/cid';
import tar from 'tar-stream';
import { AgentError } from '../../base/error.ts';
import type { BlockLoader } from '../../content/formats/car-file.ts';
import { fileBytes, sizeOf } from '../../content/formats/file-bytes.ts';
import { childrenOf, sourceOf } from '../../content/formats/folder-entries.ts';
import type { ReadShare } from '../../content/formats/read-memory.ts';
import { type Entry, loadEntry } from '../../content/formats/resolve-path.ts';

/** Each level keeps its folder's entries in memory. */
const depthMax = 64;

export const linkTargetOf = (entry: Entry): Uint8Array | null =>
  entry.type === 'file' && entry.unixfs.type === 'symlink'
    ? (entry.unixfs.data ?? new Uint8Array())
    : null;

interface Item {
  readonly names: readonly string[];
  readonly entry: Entry;
}

/** Refuses names that would leave the top folder when the archive is unpacked. */
async function* itemsOf(cid: CID, names: string[], load: BlockLoader): AsyncGenerator<Item> {
  const entry = await loadEntry(cid, load);
  if (entry.type === 'object') throw new AgentError('bad-request', `${cid} is not UnixFS`);
  if (names.length > depthMax)
    throw new AgentError('too-large', `an archive has at most ${depthMax} levels of folders`);
  yield { names, entry };
  if (entry.type !== 'directory') return;
  let last: string | null = null;
  for await (const { name, cid: child } of childrenOf(entry, sourceOf(load))) {
    if (/^\.{0,2}$|[/\0]/.test(name) || name === last)
      throw new AgentError('bad-request', `${cid} has an entry ${JSON.stringify(name)}`);
    last = name;
    yield* itemsOf(child, [...names, name], load);
  }
}

export async function* tarOf(
  root: CID,
  load: BlockLoader,
  share: ReadShare,
): AsyncGenerator<Uint8Array> {
  const pack = tar.pack();
  const out = new PassThrough();
  const closed = new AbortController();

  async function write({ names, entry }: Item): Promise<void> {
    const header = { name: names.join('/'), mtime: new Date(0) };
    const link = linkTargetOf(entry);
    if (entry.type === 'directory') pack.entry({ ...header, type: 'directory', mode: 0o755 });
    else if (link !== null)
      pack.entry({ ...header, type: 'symlink', linkname: Buffer.from(link).toString() }, '');
    else {
      const size = sizeOf(entry);
      const bytes = fileBytes(entry, { start: 0, end: size }, (cid) => loadEntry(cid, load), share);
      const sink = pack.entry({ ...header, size, mode: 0o644 });
      await pipeline(bytes, sink as unknown as NodeJS.WritableStream);
    }
  }

  async function fill(): Promise<void> {
    for await (const item of itemsOf(root, [`${root}`], load)) {
      // The pack takes any number of entries without content, however slow the reader is.
      while (out.writableNeedDrain) await once(out, 'drain', { signal: closed.signal });
      closed.signal.throwIfAborted();
      await write(item);
    }
    pack.finalize();
  }

  const fail = (error: Error): void => void out.destroy(error);
  pipeline(pack as unknown as NodeJS.ReadableStream, out).catch(fail);
  fill().catch(fail);
  try {
    yield* out;
  } finally {
    closed.abort();
  }
}
