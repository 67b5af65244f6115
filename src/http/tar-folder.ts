/**
 * Converts between folders and tar streams. Entries are processed one at a time with backpressure,
 * so memory does not grow with the folder. Links, and names that would escape the folder, are
 * refused.
 */
import { PassThrough, type Readable, Transform } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import tar from 'tar-stream';
import { AgentError, errorText } from '../base/error.ts';
import type { AddEntry } from '../content/api.ts';

const pathCharactersMax = 4096;

/** A relative path with `/`, or null for the folder itself; throws on anything that leaves it. */
export function pathInside(name: string): string | null {
  const parts = name.split('/').filter((part) => part !== '' && part !== '.');
  const wrong =
    name.startsWith('/') || name.includes('\0') || name.includes('\\') || parts.includes('..');
  if (wrong || name.length > pathCharactersMax)
    throw new AgentError(
      'bad-request',
      `tar entry '${name.slice(0, 200)}': it takes a relative path of at most ` +
        `${pathCharactersMax} characters without '..' and '\\'`,
    );
  return parts.length === 0 ? null : parts.join('/');
}

const storedTypes: ReadonlySet<string | null> = new Set(['file', 'contiguous-file', 'directory']);

/** Refuses entries that cannot be stored faithfully. */
function mustBePlain({ name, pax, ...header }: tar.Header): void {
  const type: string | null = header.type; // null: none that the parser knows
  const isSparse = Object.keys(pax ?? {}).some((field) => field.startsWith('GNU.sparse.'));
  const why = isSparse
    ? 'is a sparse file; pack it without --sparse'
    : name.includes('\ufffd')
      ? 'has a name that is no UTF-8'
      : storedTypes.has(type)
        ? null
        : `is a ${type ?? 'special or sparse file'}: only files and folders can be added`;
  if (why !== null) throw new AgentError('bad-request', `tar entry '${name.slice(0, 200)}' ${why}`);
}

function brokenOff(thrown: unknown): AgentError {
  if (thrown instanceof AgentError) return thrown;
  const why = errorText(thrown);
  return new AgentError('bad-request', `the tar stream broke off: ${why}`, { cause: thrown });
}

const endMarkBytes = 1024;

/**
 * Requires the 1,024 zero bytes that end an archive. The parser alone accepts one that was cut
 * between two entries.
 */
function endMarkCheck(): Transform {
  let zeros = 0;
  return new Transform({
    transform(chunk: Uint8Array, _encoding, done) {
      const last = chunk.findLastIndex((byte) => byte !== 0);
      zeros = last < 0 ? Math.min(endMarkBytes, zeros + chunk.length) : chunk.length - 1 - last;
      done(null, chunk);
    },
    flush(done) {
      done(zeros >= endMarkBytes ? null : new Error('its end mark is missing'));
    },
  });
}

/** One entry's bytes; whatever the consumer left unread is skipped, so that the archive goes on. */
function contentOf(entry: AsyncIterable<Uint8Array>) {
  let taken = false;
  async function* content(): AsyncIterable<Uint8Array> {
    taken = true;
    try {
      yield* entry;
    } catch (thrown) {
      throw brokenOff(thrown);
    }
  }
  return {
    content: content(),
    async skip(): Promise<void> {
      if (taken) return;
      for await (const _ of entry);
    },
  };
}

/**
 * Yields the entries of an archive in order. A folder is yielded only if it is empty; an archive
 * names a folder before its files.
 */
export async function* readTar(source: Readable): AsyncIterable<AddEntry> {
  const extract = tar.extract();
  // tar-stream is typed for streamx, but works with Node's streams.
  const feeding = pipeline(source, endMarkCheck(), extract as unknown as NodeJS.WritableStream);
  // The loop below throws the same error; this keeps it from being "unhandled" meanwhile.
  const fed = feeding.then(
    () => null,
    (error: unknown) => error,
  );
  let folder: string | null = null;
  try {
    for await (const entry of extract) {
      mustBePlain(entry.header);
      const path = pathInside(entry.header.name);
      const { type } = entry.header;
      if (folder !== null && !path?.startsWith(`${folder}/`)) yield { path: folder, content: null };
      folder = type === 'directory' ? path : null;
      const { content, skip } = contentOf(entry as AsyncIterable<Uint8Array>);
      if (path !== null && type !== 'directory') yield { path, content };
      else if (type !== 'directory')
        throw new AgentError('bad-request', `tar entry '${entry.header.name}': a file has a name`);
      await skip();
    }
  } catch (thrown) {
    throw brokenOff(thrown);
  } finally {
    extract.destroy();
  }
  const broken = await fed;
  if (broken !== null) throw brokenOff(broken);
  if (folder !== null) yield { path: folder, content: null };
}

export interface TarItem {
  readonly path: string;
  readonly type: 'file' | 'directory';
  readonly bytes: number;
}

/** The bytes of a file; they must be as many as its item says. */
type ReadItem = (path: string, bytes: number) => AsyncIterable<Uint8Array>;

async function packInto(pack: tar.Pack, items: readonly TarItem[], read: ReadItem): Promise<void> {
  for (const { path, type, bytes } of items) {
    if (type === 'directory') {
      pack.entry({ name: `${path}/`, type: 'directory', mode: 0o755 });
      continue;
    }
    const entry = pack.entry({ name: path, type: 'file', size: bytes, mode: 0o644 });
    await pipeline(read(path, bytes), entry as unknown as NodeJS.WritableStream);
  }
  pack.finalize();
}

/** The tree as an archive; `read` is called for one file after the other as the reader takes it. */
export function writeTar(items: readonly TarItem[], read: ReadItem): Readable {
  const pack = tar.pack();
  const out = new PassThrough();
  pipeline(pack as unknown as NodeJS.ReadableStream, out).catch((error: Error) =>
    out.destroy(error),
  );
  packInto(pack, items, read).catch((error: Error) => pack.destroy(error));
  return out;
}
