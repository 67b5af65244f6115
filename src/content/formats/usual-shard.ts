/**
 * Reads the links of a shard in its usual encoding: 256 buckets, no attributes, and sha2-256. A
 * large folder has one shard for every three entries, and the libraries take three times as long.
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
const rawHead = '\x01\x55';
const hashHead = '\x12\x20';

function walkKeyIn(cid: string): WalkKey | null {
  if (cid.length === 34 && cid.startsWith(hashHead)) return dagPbHead + cid;
  const isUsual = cid.startsWith(rawHead) || cid.startsWith(dagPbHead);
  return isUsual && cid.length === 36 && cid.startsWith(hashHead, 2) ? cid : null;
}

/** Returns null for any other block, valid or not. */
export function usualShardLinks(block: Uint8Array): ShardLink[] | null {
  const bytes = Buffer.from(block.buffer, block.byteOffset, block.length);
  const text = bytes.toString('latin1');
  const links: ShardLink[] = [];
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

  function fieldAfter(tag: number): string {
    const length = numberAfter(tag);
    at += length;
    return text.slice(at - length, at);
  }

  while (bytes[at] === linkTag) {
    const length = numberAfter(linkTag);
    const end = at + length;
    const cid = walkKeyIn(fieldAfter(linkTags.cid));
    const latin = fieldAfter(linkTags.name);
    const nameEnd = at;
    const size = numberAfter(linkTags.size);
    if (cid === null || at !== end || Number.isNaN(size) || !/^[\dA-F]{2}/.test(latin)) return null;
    const isAscii = !/[\x80-\xff]/.test(latin);
    const name = isAscii ? latin : bytes.toString('utf8', nameEnd - latin.length, nameEnd);
    links.push({ name, cid, bytes: size });
  }
  const data = fieldAfter(dataTag);
  const bitsBytes = data.charCodeAt(dataHead.length);
  const isShard =
    data.startsWith(dataHead) &&
    bitsBytes <= 32 &&
    data.slice(dataHead.length + 1 + bitsBytes) === dataTail;
  return isShard && at === bytes.length ? links : null;
}
