/**
 * Copies the readable rows of a damaged SQLite file of blocks. SQLite finds no row below a damaged
 * header or inner page, and Node's build has no recovery extension. This file therefore decodes
 * every page that looks like a leaf of the table, in the file and in its write-ahead log. A block
 * is named by its hash, so an outdated page yields nothing wrong; at worst a removed block returns
 * until the next collection. The layout is that of https://www.sqlite.org/fileformat2.html.
 */
import { closeSync, existsSync, fstatSync, openSync, readSync } from 'node:fs';
import { base32upper } from 'multiformats/bases/base32';
import { decode as decodeMultihash } from 'multiformats/hashes/digest';
import { systemCode } from '#base/error.ts';
import { usualKeyOf } from '../../ipld/cid-text.ts';
import { type BlockRows, type Row, rowBytesMax, rowPageBytes } from './block-rows.ts';

const tableLeaf = 0x0d;
const logHeaderBytes = 32;
const frameHeaderBytes = 24;
/** A longer record keeps between these many bytes in its leaf, and the rest in overflow pages. */
const localBytesMax = rowPageBytes - 35;
const localBytesMin = Math.floor(((rowPageBytes - 12) * 32) / 255) - 23;
const recordBytesMax = rowBytesMax + 1024;
const batchMax = 500;
/** A log is copied into its file at 4 MiB, unless a reader prevents that. */
const loggedBytesMax = 32 * 1024 * 1024;
const sha256Code = 0x12;
const sha256Bytes = 32;

/** Returns the page with that number. A missing or unreadable part is zeros. */
type PageReader = (page: number) => Buffer;

/** Returns the value and the offset behind it. */
function varintAt(bytes: Buffer, offset: number): [number, number] {
  let value = 0;
  for (let at = offset; ; at++) {
    const byte = bytes.readUInt8(at);
    value = value * 128 + (byte & 0x7f);
    if (byte < 0x80) return [value, at + 1];
  }
}

function recordAt(leaf: Buffer, cell: number, readPage: PageReader): Buffer {
  const [length, rowIdAt] = varintAt(leaf, cell);
  const [, start] = varintAt(leaf, rowIdAt);
  if (length <= localBytesMax) return leaf.subarray(start, start + length);
  if (length > recordBytesMax) throw new RangeError('the record is longer than any row');
  const filling = localBytesMin + ((length - localBytesMin) % (rowPageBytes - 4));
  const localBytes = filling <= localBytesMax ? filling : localBytesMin;
  const parts = [leaf.subarray(start, start + localBytes)];
  let next = leaf.readUInt32BE(start + localBytes);
  for (let left = length - localBytes; left > 0; left -= rowPageBytes - 4) {
    const page = readPage(next);
    parts.push(page.subarray(4));
    next = page.readUInt32BE(0);
  }
  return Buffer.concat(parts, length);
}

/**
 * The row if its bytes are intact, or null. A key with one wrong character is corrected. Other
 * hashes than SHA-256 are left to the readers, which verify every block.
 */
function intactRow([key, data]: Row): Row | null {
  const own = usualKeyOf(data);
  const wrong = key === own ? [] : [...own].filter((character, at) => character !== key[at]);
  if (key.length === own.length && wrong.length <= 1) return [own, data];
  const { code, digest } = decodeMultihash(base32upper.decode(key));
  return code !== sha256Code || digest.length !== sha256Bytes ? [key, data] : null;
}

/** The row of a leaf's cell, or null if the cell is not an intact row. */
function rowAt(leaf: Buffer, index: number, readPage: PageReader): Row | null {
  try {
    const record = recordAt(leaf, leaf.readUInt16BE(8 + 2 * index), readPage);
    const [keyAt, idTypeAt] = varintAt(record, 0);
    const [keyType, dataTypeAt] = varintAt(record, idTypeAt + 1);
    const [dataType] = varintAt(record, dataTypeAt);
    const dataAt = keyAt + (keyType - 13) / 2;
    if (keyType < 15 || keyType % 2 !== 1 || dataAt + (dataType - 12) / 2 !== record.length)
      return null;
    return intactRow([record.toString('latin1', keyAt, dataAt), record.subarray(dataAt)]);
  } catch (thrown) {
    // Garbage leads out of bounds, or is no multihash.
    if (thrown instanceof Error && 'syscall' in thrown) throw thrown;
    return null;
  }
}

/** Reads parts of a file that may be missing or have bad sectors. */
function openDamaged(path: string) {
  const fd = existsSync(path) ? openSync(path, 'r') : null;
  const unreadable = new Set<number>();
  function read(position: number, length: number): Buffer {
    const bytes = Buffer.alloc(length);
    try {
      if (fd !== null && position >= 0) readSync(fd, bytes, { position });
    } catch (thrown) {
      if (systemCode(thrown) !== 'EIO') throw thrown;
      unreadable.add(position);
    }
    return bytes;
  }
  const size = fd === null ? 0 : fstatSync(fd).size;
  return { size, read, unreadable, close: () => void (fd !== null && closeSync(fd)) };
}

type DamagedFile = ReturnType<typeof openDamaged>;

function* rowsOf(file: DamagedFile, log: DamagedFile, pages: 'all' | 'log'): Generator<Row> {
  const frames: number[] = [];
  /** The newest frame of each page. Frames with another salt are left from an earlier log. */
  const newest = new Map<number, number>();
  /** The size of the file as of the log's last commit. */
  let committedBytes = file.size;
  // The header may be what is damaged, and the first frame has the same salt.
  const salts = [log.read(16, 8), log.read(logHeaderBytes + 8, 8)];
  for (let at = logHeaderBytes; at < log.size; at += frameHeaderBytes + rowPageBytes) {
    const header = log.read(at, frameHeaderBytes);
    frames.push(at + frameHeaderBytes);
    if (!salts.some((salt) => header.subarray(8, 16).equals(salt))) continue;
    newest.set(header.readUInt32BE(0), at + frameHeaderBytes);
    committedBytes = header.readUInt32BE(4) * rowPageBytes || committedBytes;
  }
  const fromFile: PageReader = (page) => file.read((page - 1) * rowPageBytes, rowPageBytes);
  const fromLog: PageReader = (page) => {
    const at = newest.get(page);
    return at === undefined ? fromFile(page) : log.read(at, rowPageBytes);
  };

  function* rowsIn(page: Buffer): Generator<Row> {
    // One bit of the page's type, and its number of cells, may be what is damaged.
    const wrongBits = page.readUInt8(0) ^ tableLeaf;
    if ((wrongBits & (wrongBits - 1)) !== 0) return;
    for (let index = 0; index < rowPageBytes / 4; index++) {
      const row = rowAt(page, index, fromLog) ?? rowAt(page, index, fromFile);
      if (row !== null) yield row;
      else if (index >= page.readUInt16BE(3)) return;
    }
  }

  // The first version of a row is kept, so the newest pages come first.
  for (const at of frames.reverse()) yield* rowsIn(log.read(at, rowPageBytes));
  if (pages === 'log') for (const page of newest.keys()) yield* rowsIn(fromFile(page));
  for (let at = pages === 'log' ? committedBytes : 0; at < file.size; at += rowPageBytes)
    yield* rowsIn(file.read(at, rowPageBytes));
}

/**
 * The newest rows in the log that a killed process has left, and those in the file's pages that the
 * log replaces or cuts off. SQLite silently drops every commit behind a damaged frame, and goes
 * back to a log that is older than its file. So this must be called before SQLite opens the file.
 */
export function loggedRows(path: string): Map<string, Uint8Array> {
  const rows = new Map<string, Uint8Array>();
  const log = openDamaged(`${path}-wal`);
  const file = openDamaged(path);
  let bytes = 0;
  try {
    for (const [key, data] of rowsOf(file, log, 'log')) {
      if (!rows.has(key)) bytes += data.length;
      rows.set(key, rows.get(key) ?? data);
      if (bytes > loggedBytesMax) break;
    }
    return rows;
  } finally {
    file.close();
    log.close();
  }
}

/** Copies the rows that `into` lacks from the file at `path`, and syncs them. */
export function salvageRows(
  path: string,
  into: Pick<BlockRows, 'sizeOf' | 'writeNow' | 'syncNow'>,
): { copied: number; unreadablePages: number } {
  const file = openDamaged(path);
  const log = openDamaged(`${path}-wal`);
  const batch = new Map<string, Uint8Array>();
  let copied = 0;
  function writeBatch(): void {
    if (batch.size > 0) into.writeNow([...batch]);
    copied += batch.size;
    batch.clear();
  }
  try {
    for (const [key, data] of rowsOf(file, log, 'all')) {
      if (!batch.has(key) && into.sizeOf(key) === null) batch.set(key, data);
      if (batch.size >= batchMax) writeBatch();
    }
    writeBatch();
    into.syncNow();
    return { copied, unreadablePages: file.unreadable.size + log.unreadable.size };
  } finally {
    file.close();
    log.close();
  }
}
