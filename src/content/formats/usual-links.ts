/**
 * Reads the links of a dag-pb block in its usual encoding: each has a sha2-256 CID of a raw or
 * dag-pb block, a name and a size. A large folder has one shard for every three entries, and the
 * libraries take three times as long.
 */
import type { WalkKey } from './dag-walk.ts';

export interface ShardLink {
  /** With the two digits of its bucket. */
  readonly name: string;
  readonly cid: WalkKey;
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
const dagPbHead = '\x01\x70';
/** The first four bytes of a CIDv1 with a sha2-256 hash, and the first two of a CIDv0. */
const v1Heads = [0x01_55_12_20, 0x01_70_12_20];
const v0Head = 0x12_20;

/** The key is a copy. A slice of the block's text would keep all of it in memory. */
function walkKeyIn(bytes: Buffer, start: number, end: number): WalkKey | null {
  if (end > bytes.length) return null;
  if (end - start === 36 && v1Heads.includes(bytes.readUInt32BE(start)))
    return bytes.toString('latin1', start, end);
  const isV0 = end - start === 34 && bytes.readUInt16BE(start) === v0Head;
  return isV0 ? dagPbHead + bytes.toString('latin1', start, end) : null;
}

type LinkOf<Link> = (cid: WalkKey, size: number, nameStart: number, nameEnd: number) => Link;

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
    const cid = walkKeyIn(bytes, fieldAfter(linkTags.cid), at);
    const nameStart = fieldAfter(linkTags.name);
    const nameEnd = at;
    const size = numberAfter(linkTags.size);
    if (cid === null || at !== end || Number.isNaN(size)) return null;
    links.push(linkOf(cid, size, nameStart, nameEnd));
  }
  const data = fieldAfter(dataTag);
  return at === bytes.length ? { links, data } : null;
}

/** The links of a shard with 256 buckets and no attributes. Returns null for any other block. */
export function usualShardLinks(block: Uint8Array): ShardLink[] | null {
  const bytes = Buffer.from(block.buffer, block.byteOffset, block.length);
  const text = bytes.toString('latin1');
  const read = usualLinks(block, (cid, size, start, end): ShardLink => {
    const latin = text.slice(start, end);
    const isAscii = !/[\x80-\xff]/.test(latin);
    return { name: isAscii ? latin : bytes.toString('utf8', start, end), cid, bytes: size };
  });
  if (read === null || !read.links.every(({ name }) => /^[\dA-F]{2}/.test(name))) return null;
  const data = text.slice(read.data);
  const bitsBytes = data.charCodeAt(dataHead.length);
  const isShard =
    data.startsWith(dataHead) &&
    bitsBytes <= 32 &&
    data.slice(dataHead.length + 1 + bitsBytes) === dataTail;
  return isShard ? read.links : null;
}
