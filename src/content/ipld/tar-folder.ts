/**
 * Converts between folders and tar streams. Entries are processed one at a time with backpressure,
 * so memory does not grow with the folder. An archive may be gzipped. Names that would escape the
 * folder are refused, and so are symbolic links in an upload that does not preserve them.
 */
import { isUtf8 } from 'node:buffer';
import { once } from 'node:events';
import { constants } from 'node:fs';
import { PassThrough, type Readable, Transform } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import tar from 'tar-stream';
import { AgentError, errorText } from '#base/error.ts';
import { unpacked } from '#base/system/byte-streams.ts';
import type { AddEntry, Listing } from '../api.ts';
import { type Attributes, mtimePattern } from './attributes.ts';
import { createPace } from './pace.ts';

const pathCharactersMax = 4096;
const nameBytesMax = 255;

/** A relative path with `/`, or null for the folder itself; throws on anything that leaves it. */
export function pathInside(name: string, field = 'tar entry'): string | null {
  const parts = name.split('/').filter((part) => part !== '' && part !== '.');
  const hasSeparator = process.platform === 'win32' && name.includes('\\');
  const wrong = name.startsWith('/') || name.includes('\0') || hasSeparator || parts.includes('..');
  const isLong = parts.some((part) => Buffer.byteLength(part) > nameBytesMax);
  if (wrong || isLong || name.length > pathCharactersMax)
    throw new AgentError(
      'bad-request',
      `${field} '${name.slice(0, 200)}': it takes a relative path without '..', of at most ` +
        `${pathCharactersMax} characters and ${nameBytesMax} bytes a name`,
    );
  return parts.length === 0 ? null : parts.join('/');
}

const storedTypes: ReadonlySet<string | null> = new Set([
  'file',
  'contiguous-file',
  'directory',
  'link',
]);

const refusedEntry = (name: string, why: string): AgentError =>
  new AgentError('bad-request', `tar entry '${name.slice(0, 200)}' ${why}`);

const paxOf = ({ pax }: tar.Header) => (pax ?? {}) as Readonly<Record<string, string>>;

/** Refuses entries that cannot be stored faithfully. */
function mustBePlain(name: string, header: tar.Header): void {
  const type: string | null = header.type; // null: none that the parser knows
  const pax = paxOf(header);
  const noHoles = 'pack it without --sparse (GNU tar) or with --no-read-sparse (bsdtar)';
  if (Object.keys(pax).some((field) => field.startsWith('GNU.sparse.')))
    throw refusedEntry(pax['GNU.sparse.name'] ?? name, `is a sparse file; ${noHoles}`);
  if (type === null) throw refusedEntry(name, `is a special or sparse file; ${noHoles}`);
  if (storedTypes.has(type)) return;
  const remedy =
    type === 'symlink'
      ? '; --dereference packs its target instead, and an add with preserve=true keeps it'
      : '';
  throw refusedEntry(name, `is a ${type}: only files and folders can be added${remedy}`);
}

/**
 * A parser, and a function that returns an entry's exact name. Decoding would turn invalid bytes
 * into U+FFFD, which a valid name may contain too, so the raw bytes are checked.
 */
function createParser() {
  const extract = tar.extract({ filenameEncoding: 'latin1' } as Parameters<typeof tar.extract>[0]);
  // The parser always decodes a pax header as UTF-8, and shows its bytes only to this method.
  const inner = extract as unknown as { _decodeLongHeader(bytes: Buffer): void };
  const decode = inner._decodeLongHeader.bind(extract);
  let paxBytes: Buffer = Buffer.alloc(0);
  inner._decodeLongHeader = (bytes) => {
    paxBytes = bytes;
    decode(bytes);
  };
  function nameOf(header: tar.Header): string {
    const { path } = paxOf(header);
    const bytes = Buffer.from(header.name, 'latin1');
    const name = path || bytes.toString('utf8');
    if (!name.includes('\ufffd')) return name;
    if (path ? paxBytes.includes(` path=${path}\n`) : isUtf8(bytes)) return name;
    throw refusedEntry(name, 'has a name that is no UTF-8');
  }
  return { extract, nameOf };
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
  let isEmpty = true;
  return new Transform({
    transform(chunk: Buffer, _encoding, done) {
      isEmpty = false;
      const last = chunk.findLastIndex((byte) => byte !== 0);
      zeros = last < 0 ? Math.min(endMarkBytes, zeros + chunk.length) : chunk.length - 1 - last;
      done(null, chunk);
    },
    flush(done) {
      if (isEmpty) done(new AgentError('bad-request', 'the tar archive is empty'));
      else done(zeros >= endMarkBytes ? null : new Error('its end mark is missing'));
    },
  });
}

function linkOf(path: string, header: tar.Header): AddEntry {
  const name = paxOf(header).linkpath || Buffer.from(header.linkname ?? '', 'latin1').toString();
  if (header.type === 'symlink') {
    if (name === '' || name.includes('\0') || Buffer.byteLength(name) >= pathCharactersMax)
      throw refusedEntry(path, 'is a symbolic link without a valid target');
    return { path, content: null, link: { type: 'symbolic', target: name } };
  }
  const target = pathInside(name, 'the target of a hard link') ?? '';
  return { path, content: null, link: { type: 'hard', target } };
}

/** Every header has a mode. This pax comment tells a stored one from a default. */
const storedMode = 'stored mode';

/** `all` takes those of every header, and `stored` only those that `writeTar` was given. */
type AttributeSource = 'all' | 'stored';

function attributesIn(header: tar.Header, source?: AttributeSource): Attributes | undefined {
  if (source === undefined) return undefined;
  const { comment, mtime: exact } = paxOf(header);
  const takesAll = source === 'all';
  const mode = takesAll || comment === storedMode ? header.mode & 0o7777 : undefined;
  const mtime = exact ?? (takesAll ? `${header.mtime.getTime() / 1000}` : undefined);
  if (mtime !== undefined && !mtimePattern.test(mtime))
    throw refusedEntry(header.name, 'has no valid modification time');
  return mode === undefined && mtime === undefined ? undefined : { mode, mtime };
}

/** The fields of a header that hold an item's attributes, or else the defaults. */
function attributeFieldsOf({ attributes }: TarItem, modeDefault: number, mtimeDefault: Date) {
  if (attributes === undefined) return { mode: modeDefault, mtime: mtimeDefault };
  const { mode, mtime } = attributes;
  // The plain field has whole seconds in 31 bits.
  const seconds = Math.min(Math.max(0, Number(mtime)), 2 ** 31 - 1);
  return {
    // The packer would replace a mode of 0. It drops the bits of the file type.
    mode: (mode ?? modeDefault) | constants.S_IFREG,
    mtime: mtime === undefined ? mtimeDefault : new Date(seconds * 1000),
    pax: { ...(mtime && { mtime }), ...(mode !== undefined && { comment: storedMode }) },
  };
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

interface TarReading {
  readonly takesSymlinks?: boolean;
  /** Without it, entries have no attributes. */
  readonly attributes?: AttributeSource;
}

/**
 * Yields the entries of an archive in order. A folder is yielded only if it is empty; an archive
 * names a folder before its files. A folder with attributes is always yielded, the top one as ''.
 */
export async function* readTar(
  source: Readable,
  { takesSymlinks = false, attributes: attributeSource }: TarReading = {},
): AsyncIterable<AddEntry> {
  const { extract, nameOf } = createParser();
  // tar-stream is typed for streamx, but works with Node's streams.
  const feeding = pipeline(
    unpacked(source),
    endMarkCheck(),
    extract as unknown as NodeJS.WritableStream,
  );
  // The loop below throws the same error; this keeps it from being "unhandled" meanwhile.
  const fed = feeding.then(
    () => null,
    (error: unknown) => error,
  );
  let folder: string | null = null;
  try {
    for await (const entry of extract) {
      const name = nameOf(entry.header);
      const { type } = entry.header;
      if (type !== 'symlink' || !takesSymlinks) mustBePlain(name, entry.header);
      const path = pathInside(name);
      if (folder !== null && !path?.startsWith(`${folder}/`)) yield { path: folder, content: null };
      const attributes = attributesIn(entry.header, attributeSource);
      const own = attributes && { attributes };
      folder = type === 'directory' && own === undefined ? path : null;
      const { content, skip } = contentOf(entry as AsyncIterable<Uint8Array>);
      if (path !== null && (type === 'link' || type === 'symlink'))
        yield { ...linkOf(path, entry.header), ...own };
      else if (path !== null && type !== 'directory') yield { path, content, ...own };
      else if (type !== 'directory')
        throw new AgentError('bad-request', `tar entry '${name}': a file has a name`);
      else if (own !== undefined) yield { path: path ?? '', content: null, ...own };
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

export type TarItem = Omit<Listing, 'cid'>;

/** Reads the target of a symbolic link. Throws if no file system would take it. */
export async function symlinkTarget(
  { path, bytes }: Pick<TarItem, 'path' | 'bytes'>,
  read: () => Uint8Array | AsyncIterable<Uint8Array>,
): Promise<string> {
  const content = bytes < pathCharactersMax ? read() : new Uint8Array();
  const target = content instanceof Uint8Array ? Buffer.from(content) : await buffer(content);
  if (target.length > 0 && isUtf8(target) && !target.includes(0)) return target.toString();
  throw new AgentError(
    'bad-request',
    `the symbolic link '${path.slice(0, 200)}' has no valid target; --car gets its blocks`,
  );
}

/** The bytes of a file; they must be as many as its item says. */
type ReadItem<Item> = (item: Item) => Uint8Array | AsyncIterable<Uint8Array>;
type Items<Item> = Iterable<Item> | AsyncIterable<Item>;

/** Resolves once the pack has room for more. */
const packWhole = (pack: tar.Pack, header: Parameters<tar.Pack['entry']>[0], bytes: Uint8Array) =>
  new Promise<void>((resolve, reject) => {
    pack.entry(header, bytes, (error) => (error ? reject(error) : resolve()));
  });

async function packInto<Item extends TarItem>(
  pack: tar.Pack,
  items: Items<Item>,
  read: ReadItem<Item>,
  { out, mtime, folderSuffix }: { out: PassThrough; mtime: Date; folderSuffix: string },
): Promise<void> {
  const closed = new AbortController();
  out.once('close', () => closed.abort());
  const pace = createPace(closed.signal);
  for await (const item of items) {
    // The pack takes any number of entries without content, however slow the reader is.
    await pace();
    while (out.writableNeedDrain) await once(out, 'drain', { signal: closed.signal });
    const { path, type, bytes } = item;
    if (type === 'directory') {
      const name = (path || '.') + folderSuffix;
      pack.entry({ name, type: 'directory', ...attributeFieldsOf(item, 0o755, mtime) });
      continue;
    }
    if (item.symlink) {
      const linkname = await symlinkTarget(item, () => read(item));
      pack.entry({
        name: path,
        type: 'symlink',
        linkname,
        ...attributeFieldsOf(item, 0o777, mtime),
      });
      continue;
    }
    const fields = attributeFieldsOf(item, 0o644, mtime);
    const header = { name: path, type: 'file', size: bytes, ...fields } as const;
    const content = read(item);
    if (content instanceof Uint8Array) await packWhole(pack, header, content);
    else await pipeline(content, pack.entry(header) as unknown as NodeJS.WritableStream);
  }
  pack.finalize();
}

/** The tree as an archive; `read` is called for one file after the other as the reader takes it. */
export function writeTar<Item extends TarItem>(
  items: Items<Item>,
  read: ReadItem<Item>,
  { mtime = new Date(), folderSuffix = '/' } = {},
): Readable {
  const pack = tar.pack();
  const out = new PassThrough();
  pipeline(pack as unknown as NodeJS.ReadableStream, out).catch((error: Error) =>
    out.destroy(error),
  );
  packInto(pack, items, read, { out, mtime, folderSuffix }).catch((error: Error) =>
    pack.destroy(error),
  );
  return out;
}
