/**
 * Writes a ZIP archive as a stream, without compression. It uses ZIP64 where a size, an offset or
 * the number of entries needs it. fflate does not, and would write a broken archive beyond 4 GiB.
 */
import { constants } from 'node:fs';
import { crc32 } from 'node:zlib';
import { AgentError } from '#base/error.ts';
import type { TarItem } from './tar-folder.ts';

const signatures = {
  entry: 0x04_03_4b_50,
  descriptor: 0x08_07_4b_50,
  record: 0x02_01_4b_50,
  end64: 0x06_06_4b_50,
  locator: 0x07_06_4b_50,
  end: 0x06_05_4b_50,
} as const;
/** In a field of 16 or 32 bits, these say that the value is in a field of ZIP64. */
const full16 = 0xff_ff;
const full32 = 0xff_ff_ff_ff;
const versions = { plain: 20, zip64: 45, madeOnUnix: 0x3_2d } as const;
const flags = { hasDescriptor: 0x8, isUtf8: 0x8_00 } as const;
const dosFolder = 0x10;
/** The central directory is kept in pieces of about this size until the end. */
const pieceBytes = 64 * 1024;

type Field = readonly [bytes: 2 | 4 | 8, value: number];

function packed(...fields: Field[]): Buffer {
  const buffer = Buffer.alloc(fields.reduce((sum, [bytes]) => sum + bytes, 0));
  let at = 0;
  for (const [bytes, value] of fields)
    at =
      bytes === 8
        ? buffer.writeBigUInt64LE(BigInt(value), at)
        : buffer.writeUIntLE(value, at, bytes);
  return buffer;
}

const zip64Extra = (...values: number[]): Buffer =>
  packed([2, 1], [2, 8 * values.length], ...values.map((value): Field => [8, value]));

/** The time and date of MS-DOS, in UTC. An entry without a time gets the earliest, in 1980. */
function dosTimeOf({ attributes }: TarItem): number {
  const ms = Number(attributes?.mtime ?? 0) * 1000;
  const at = new Date(Math.min(Math.max(ms, Date.UTC(1980, 0)), Date.UTC(2107, 0)));
  const date = (at.getUTCFullYear() - 1980) * 512 + (at.getUTCMonth() + 1) * 32 + at.getUTCDate();
  const time = at.getUTCHours() * 2048 + at.getUTCMinutes() * 32 + (at.getUTCSeconds() >> 1);
  return date * 65_536 + time;
}

function fileAttributesOf({ type, symlink, attributes }: TarItem): number {
  if (type === 'directory')
    return (constants.S_IFDIR | (attributes?.mode ?? 0o755)) * 65_536 + dosFolder;
  const kind = symlink ? constants.S_IFLNK : constants.S_IFREG;
  return (kind | (attributes?.mode ?? 0o644)) * 65_536;
}

/** Windows takes a backslash for a separator, so a name with one could leave its folder. */
const nameOf = ({ path, type }: TarItem): Buffer =>
  Buffer.from(path.replaceAll('\\', '_') + (type === 'directory' ? '/' : ''));

interface Header {
  readonly item: TarItem;
  readonly name: Buffer;
  readonly extra: Buffer;
  readonly crc: number;
  readonly size: number;
}

/** The fields that an entry's header and its record in the central directory share. */
const commonFields = ({ item, name, extra, crc, size }: Header): Field[] => [
  [2, extra.length > 0 ? versions.zip64 : versions.plain],
  [2, flags.isUtf8 | (item.bytes > 0 ? flags.hasDescriptor : 0)],
  [2, 0], // stored
  [4, dosTimeOf(item)],
  [4, crc],
  [4, size],
  [4, size],
  [2, name.length],
  [2, extra.length],
];

function headerOf(item: TarItem): Buffer {
  const name = nameOf(item);
  const isLarge = item.bytes >= full32;
  const extra = isLarge ? zip64Extra(0, 0) : Buffer.alloc(0);
  const fields = commonFields({ item, name, extra, crc: 0, size: isLarge ? full32 : 0 });
  return Buffer.concat([packed([4, signatures.entry], ...fields), name, extra]);
}

function descriptorOf({ bytes }: TarItem, crc: number): Buffer {
  const size: Field = [bytes >= full32 ? 8 : 4, bytes];
  return packed([4, signatures.descriptor], [4, crc], size, size);
}

function recordOf(item: TarItem, crc: number, offset: number): Buffer {
  const name = nameOf(item);
  const large = [item.bytes, item.bytes, offset].filter((value) => value >= full32);
  const extra = large.length > 0 ? zip64Extra(...large) : Buffer.alloc(0);
  const head = packed(
    [4, signatures.record],
    [2, versions.madeOnUnix],
    ...commonFields({ item, name, extra, crc, size: Math.min(item.bytes, full32) }),
    [2, 0], // the comment's length
    [2, 0], // the disk
    [2, 0], // internal attributes
    [4, fileAttributesOf(item)],
    [4, Math.min(offset, full32)],
  );
  return Buffer.concat([head, name, extra]);
}

/** What follows the central directory, which has `bytes` from `offset`. */
function endOf(entries: number, offset: number, bytes: number): Buffer {
  const count: Field = [2, Math.min(entries, full16)];
  const end = packed(
    [4, signatures.end],
    [4, 0], // the disks
    count,
    count,
    [4, Math.min(bytes, full32)],
    [4, Math.min(offset, full32)],
    [2, 0], // the comment's length
  );
  if (entries < full16 && offset + bytes < full32) return end;
  const end64 = packed(
    [4, signatures.end64],
    [8, 44], // the length of the fields that follow
    [2, versions.madeOnUnix],
    [2, versions.zip64],
    [8, 0], // the disks
    [8, entries],
    [8, entries],
    [8, bytes],
    [8, offset],
  );
  const locator = packed([4, signatures.locator], [4, 0], [8, offset + bytes], [4, 1]);
  return Buffer.concat([end64, locator, end]);
}

/**
 * `read` gives as many bytes as the item says. `reserve` is told of the memory that the central
 * directory takes, and throws to end an archive with too many entries.
 */
export async function* writeZip<Item extends TarItem>(
  items: AsyncIterable<Item> | Iterable<Item>,
  read: (item: Item) => Uint8Array | AsyncIterable<Uint8Array>,
  reserve: (bytes: number) => void,
): AsyncGenerator<Uint8Array> {
  const directory: Buffer[] = [];
  let records: Buffer[] = [];
  let recordBytes = 0;
  let entries = 0;
  let offset = 0;
  for await (const item of items) {
    const header = headerOf(item);
    yield header;
    let crc = 0;
    let bytes = 0;
    const content = item.bytes > 0 ? read(item) : [];
    for await (const chunk of content instanceof Uint8Array ? [content] : content) {
      crc = crc32(chunk, crc);
      bytes += chunk.length;
      yield chunk;
    }
    if (bytes !== item.bytes)
      throw new AgentError('bad-request', `${item.path} does not have its ${item.bytes} bytes`);
    const descriptor = bytes > 0 ? descriptorOf(item, crc) : null;
    if (descriptor !== null) yield descriptor;
    const record = recordOf(item, crc, offset);
    records.push(record);
    recordBytes += record.length;
    entries += 1;
    offset += header.length + bytes + (descriptor?.length ?? 0);
    if (recordBytes < pieceBytes) continue;
    reserve(recordBytes);
    directory.push(Buffer.concat(records));
    records = [];
    recordBytes = 0;
  }
  directory.push(Buffer.concat(records));
  yield* directory;
  const directoryBytes = directory.reduce((sum, { length }) => sum + length, 0);
  yield endOf(entries, offset, directoryBytes);
}
