/** The mode and the modification time that a UnixFS node may have, as kubo encodes them. */
import type { BigIntStats } from 'node:fs';
import { decode as decodePb, encode as encodePb } from '@ipld/dag-pb';
import type { UnixFSEntry } from 'ipfs-unixfs-exporter';

export interface Attributes {
  /** The twelve POSIX permission bits. */
  readonly mode?: number | undefined;
  /** Seconds since 1970 with up to nine decimals, as in a pax header. */
  readonly mtime?: string | undefined;
}

export const mtimePattern = /^(-?)(\d{1,12})(?:\.(\d{1,9})\d{0,21})?$/;
/** The headers in which the download of a single file has them. The mode is in octal. */
export const attributeHeaders = { mode: 'x-file-mode', mtime: 'x-file-mtime' } as const;

const nsPerSecond = 1_000_000_000n;
const modeBits = 0o7777;
const stickyBit = 0o1000;
const tags = { mode: 0x38, mtime: 0x42, seconds: 0x08, nanoseconds: 0x15 } as const;

function mtimeText(ns: bigint): string {
  const size = ns < 0n ? -ns : ns;
  const fraction = `${size % nsPerSecond}`.padStart(9, '0');
  return `${ns < 0n ? '-' : ''}${size / nsPerSecond}.${fraction}`.replace(/\.?0*$/, '');
}

export const mtimeOfMs = (wallMs: number): string =>
  mtimeText(BigInt(Math.floor(wallMs)) * 1_000_000n);

export const mtimeOfParts = (seconds: bigint, nanoseconds = 0): string =>
  mtimeText(seconds * nsPerSecond + BigInt(nanoseconds));

function nanosecondsOf(mtime: string): bigint {
  const [, sign = '', seconds = '0', fraction = ''] = mtimePattern.exec(mtime) ?? [];
  return BigInt(sign + seconds + fraction.padEnd(9, '0'));
}

export const attributesOfStats = ({ mode, mtimeNs }: BigIntStats): Attributes => ({
  mode: Number(mode) & modeBits,
  mtime: mtimeText(mtimeNs),
});

/** Undefined if the node has no attributes. A time that no file system takes is left out. */
export function attributesOfEntry(entry: UnixFSEntry): Attributes | undefined {
  if (entry.type !== 'file' && entry.type !== 'directory') return undefined;
  // The decoder's `mode` has a default in place of a missing one.
  const { _originalMode: mode = 0 } = entry.unixfs as unknown as { _originalMode?: number };
  const { mtime: time } = entry.unixfs;
  const mtime = time && mtimeOfParts(time.secs, time.nsecs);
  const hasMtime = mtime !== undefined && mtimePattern.test(mtime);
  if (mode === 0 && !hasMtime) return undefined;
  return { ...(mode !== 0 && { mode: mode & modeBits }), ...(hasMtime && { mtime }) };
}

/**
 * The mode without setuid, setgid and the sticky bit. The last kept others from removing a folder's
 * files, so they lose their write permission with it.
 */
export const safeMode = (mode: number): number => mode & (mode & stickyBit ? 0o755 : 0o777);

/** Protobuf writes a negative number as its 64-bit complement. */
function varintOf(value: bigint): number[] {
  const bytes: number[] = [];
  let rest = BigInt.asUintN(64, value);
  for (; rest > 0x7fn; rest >>= 7n) bytes.push(Number(rest & 0x7fn) | 0x80);
  return [...bytes, Number(rest)];
}

function mtimeField(mtime: string): number[] {
  const ns = nanosecondsOf(mtime);
  const fraction = ((ns % nsPerSecond) + nsPerSecond) % nsPerSecond;
  const fixed = Buffer.alloc(4);
  fixed.writeUInt32LE(Number(fraction));
  const seconds = [tags.seconds, ...varintOf((ns - fraction) / nsPerSecond)];
  const time = fraction === 0n ? seconds : [...seconds, tags.nanoseconds, ...fixed];
  return [tags.mtime, time.length, ...time];
}

/** The attributes are the last fields of UnixFS data. Like kubo, this writes a default mode too. */
export const attributeFields = ({ mode, mtime }: Attributes): Uint8Array =>
  Uint8Array.from([
    ...(mode ? [tags.mode, ...varintOf(BigInt(mode))] : []),
    ...(mtime === undefined ? [] : mtimeField(mtime)),
  ]);

/** Adds attributes to the block of a node that has none. */
export function withAttributes(block: Uint8Array, attributes: Attributes): Uint8Array {
  const { Data: data = new Uint8Array(), Links } = decodePb(block);
  return encodePb({ Data: Buffer.concat([data, attributeFields(attributes)]), Links });
}

/** For an entry of an archive. `tar` restores a setuid bit when root runs it. */
export function withSafeMode<Item extends { readonly attributes?: Attributes | undefined }>(
  item: Item,
): Item {
  const { attributes } = item;
  if (attributes?.mode === undefined) return item;
  return { ...item, attributes: { ...attributes, mode: safeMode(attributes.mode) } };
}
