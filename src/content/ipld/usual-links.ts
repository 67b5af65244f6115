/**
 * Reads and writes the links of dag-pb blocks without CID objects, with which the libraries take
 * three times as long. It reads only the usual encoding, in which each link has a sha2-256 CID of a
 * raw or dag-pb block, a name and a size.
 */
import { varint } from 'multiformats';
import type { WalkKey } from './dag-walk.ts';
import { encodingOf, isAscii, nameBytes } from './link-names.ts';

/** The bytes of a CID of either version, as a compact string. */
export type WrittenCid = string;

export interface WrittenLink {
  /** In a shard it begins with two hex digits, which are all that the link to a shard has. */
  readonly name: string;
  readonly cid: WrittenCid;
  readonly bytes: number;
}

const dataTag = 0x0a;
const linkTag = 0x12;
const linkTags = { cid: 0x0a, name: 0x12, size: 0x18 } as const;
/** Seven bytes of a varint are a safe integer. */
const scaleMax = 2 ** 49;
/** The UnixFS fields before and after the bits of the buckets: type, hash function and fanout. */
const dataHead = '\x08\x05\x12';
const dataTail = '\x28\x22\x30\x80\x02';
/** The UnixFS fields of a flat folder without attributes. */
const flatFolderData = '\x08\x01';
const dagPbHead = '\x01\x70';
/** The first four bytes of a CIDv1 with a sha2-256 hash, and the first two of a CIDv0. */
const v1Heads = [0x01_55_12_20, 0x01_70_12_20];
const v0Head = 0x12_20;

export const walkKeyOfWritten = (cid: WrittenCid): WalkKey =>
  cid.length === 34 && cid.startsWith('\x12') ? dagPbHead + cid : cid;

/** Returns a copy. A slice of the block's text would keep all of it in memory. */
function usualCidIn(bytes: Buffer, start: number, end: number): WrittenCid | null {
  if (end > bytes.length) return null;
  const isV1 = end - start === 36 && v1Heads.includes(bytes.readUInt32BE(start));
  const isV0 = end - start === 34 && bytes.readUInt16BE(start) === v0Head;
  return isV1 || isV0 ? bytes.toString('latin1', start, end) : null;
}

type LinkOf<Link> = (cid: WrittenCid, size: number, nameStart: number, nameEnd: number) => Link;

/** Returns null for any other block, valid or not. `data` is where the block's data begins. */
export function usualLinks<Link>(
  block: Uint8Array,
  linkOf: LinkOf<Link>,
): { links: Link[]; data: number } | null {
  const bytes = Buffer.from(block.buffer, block.byteOffset, block.length);
  const links: Link[] = [];
  let at = 0;

  /** Passes the tag and the varint after it. Gives NaN if they are not there. */
  function numberAfter(tag: number): number {
    if (bytes[at] !== tag) return Number.NaN;
    let value = 0;
    for (let scale = 1; scale < scaleMax; scale *= 128) {
      at += 1;
      const byte = bytes[at] ?? Number.NaN;
      value += (byte % 128) * scale;
      if (byte >= 128) continue;
      at += 1;
      return value;
    }
    return Number.NaN;
  }

  /** Passes a field, and returns where its content begins. */
  function fieldAfter(tag: number): number {
    const length = numberAfter(tag);
    at += length;
    return at - length;
  }

  while (bytes[at] === linkTag) {
    const length = numberAfter(linkTag);
    const end = at + length;
    const cid = usualCidIn(bytes, fieldAfter(linkTags.cid), at);
    const nameStart = fieldAfter(linkTags.name);
    const nameEnd = at;
    const size = numberAfter(linkTags.size);
    if (cid === null || at !== end || Number.isNaN(size)) return null;
    links.push(linkOf(cid, size, nameStart, nameEnd));
  }
  const data = fieldAfter(dataTag);
  return at === bytes.length ? { links, data } : null;
}

type NameOf = (name: Buffer) => string;

const utf8Name: NameOf = (name) => name.toString('utf8');

/** `data` has one character for each byte. */
function namedLinks(
  block: Uint8Array,
  nameOf: NameOf,
): { links: WrittenLink[]; data: string } | null {
  const bytes = Buffer.from(block.buffer, block.byteOffset, block.length);
  const text = bytes.toString('latin1');
  const read = usualLinks(block, (cid, size, start, end): WrittenLink => {
    const latin = text.slice(start, end);
    return { name: isAscii(latin) ? latin : nameOf(bytes.subarray(start, end)), cid, bytes: size };
  });
  return read && { links: read.links, data: text.slice(read.data) };
}

/** The links of a flat folder without attributes. Returns null for any other block. */
export function usualFolderLinks(block: Uint8Array): WrittenLink[] | null {
  const read = namedLinks(block, utf8Name);
  return read?.data === flatFolderData ? read.links : null;
}

/** The links of a shard with 256 buckets and no attributes. Returns null for any other block. */
export function usualShardLinks(block: Uint8Array, nameOf = utf8Name): WrittenLink[] | null {
  const read = namedLinks(block, nameOf);
  if (read === null || !read.links.every(({ name }) => /^[\dA-F]{2}/.test(name))) return null;
  const { data } = read;
  const bitsBytes = data.charCodeAt(dataHead.length);
  const isShard =
    data.startsWith(dataHead) &&
    bitsBytes <= 32 &&
    data.slice(dataHead.length + 1 + bitsBytes) === dataTail;
  return isShard ? read.links : null;
}

/**
 * The CID of the first of these names that a flat folder has, or undefined. Returns null for any
 * other block.
 */
export function usualEntryOf(
  block: Uint8Array,
  names: readonly string[],
): WrittenCid | null | undefined {
  const bytes = Buffer.from(block.buffer, block.byteOffset, block.length);
  const read = usualLinks(block, (cid, _size, start, end) => ({ cid, start, end }));
  if (read === null || bytes.toString('latin1', read.data) !== flatFolderData) return null;
  for (const name of names) {
    const wanted = Buffer.from(name);
    const found = read.links.find(
      ({ start, end }) => end - start === wanted.length && wanted.compare(bytes, start, end) === 0,
    );
    if (found !== undefined) return found.cid;
  }
  // A name that is not UTF-8 is shown with this character, and can be asked for as it is shown.
  return names.some((name) => name.includes('\ufffd')) ? null : undefined;
}

/** A protobuf field with a one-byte tag and a length. */
export const fieldBytes = (length: number): number => 1 + varint.encodingLength(length) + length;

function lengthOf(name: string): number {
  for (let at = 0; at < name.length; at++)
    if (name.charCodeAt(at) > 0x7f) return Buffer.byteLength(name, encodingOf(name));
  return name.length;
}

const innerBytes = ({ name, cid, bytes }: WrittenLink): number =>
  fieldBytes(cid.length) + fieldBytes(lengthOf(name)) + 1 + varint.encodingLength(bytes);

/** The bytes that the link adds to its block. */
export const linkBytes = (link: WrittenLink): number => fieldBytes(innerBytes(link));

/** dag-pb orders names by their UTF-8 bytes. Below U+D800 that is the order of JavaScript. */
export function sortedByName(links: readonly WrittenLink[]): WrittenLink[] {
  if (links.some(({ name }) => /[\ud800-\uffff]/.test(name)))
    return links.toSorted((a, b) => Buffer.compare(nameBytes(a.name), nameBytes(b.name)));
  return links.toSorted((a, b) => Number(a.name > b.name) - Number(a.name < b.name));
}

export const encodeBlock = (links: readonly WrittenLink[], data: Uint8Array): Uint8Array =>
  encodeSorted(sortedByName(links), data);

export function encodeSorted(links: readonly WrittenLink[], data: Uint8Array): Uint8Array {
  const total = links.reduce((sum, link) => sum + linkBytes(link), fieldBytes(data.length));
  const block = Buffer.alloc(total);
  let at = 0;

  function putNumber(tag: number, value: number): void {
    block[at] = tag;
    varint.encodeTo(value, block, at + 1);
    at += 1 + varint.encodingLength(value);
  }

  /** For a short text, a loop is faster than a call into Buffer. */
  function putLatin1(text: string): void {
    for (let from = 0; from < text.length; from++) block[at + from] = text.charCodeAt(from);
    at += text.length;
  }

  for (const link of links) {
    putNumber(linkTag, innerBytes(link));
    putNumber(linkTags.cid, link.cid.length);
    putLatin1(link.cid);
    const nameLength = lengthOf(link.name);
    putNumber(linkTags.name, nameLength);
    if (nameLength === link.name.length) putLatin1(link.name);
    else at += block.write(link.name, at, encodingOf(link.name));
    putNumber(linkTags.size, link.bytes);
  }
  putNumber(dataTag, data.length);
  block.set(data, at);
  return block;
}
