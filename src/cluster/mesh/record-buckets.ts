/**
 * A fixed-size summary of gossip records for anti-entropy. Records fall into buckets by topic and
 * publisher, with one hash per bucket; two nodes compare the hashes and list only the buckets that
 * differ. The hash need not be cryptographic: records are signed, and a collision only delays one
 * until its bucket changes.
 */
import type { PeerId } from '#base/brand.ts';
import {
  bucketHashBytes,
  type Digest,
  summaryBuckets,
  summaryBytes,
} from '#base/wire/cluster/gossip.ts';

/** FNV-1a, 32 bits. */
function hash(text: string, seed: number): number {
  let sum = seed;
  for (let i = 0; i < text.length; i++) sum = Math.imul(sum ^ text.charCodeAt(i), 0x01000193);
  return sum >>> 0;
}

export const bucketOf = (topic: string, from: PeerId): number =>
  hash(`${topic}|${from}`, 0x811c9dc5) % summaryBuckets;

/** A record's contribution to a summary. It changes only when the record does. */
export interface Mark {
  readonly bucket: number;
  readonly low: number;
  readonly high: number;
}

export function markOf([topic, from, incarnation, seq]: Digest[number]): Mark {
  const line = `${topic}|${from}|${incarnation}|${seq}`;
  const [low, high] = [hash(line, 0x811c9dc5), hash(line, 0x2c1b3c6d)];
  return { bucket: bucketOf(topic, from), low, high };
}

/** The hashes of all buckets, one after the other; the order of records doesn't matter. */
export function summarize(marks: Iterable<Mark>): Uint8Array {
  const sums = new Uint32Array(summaryBytes / 4);
  for (const { bucket, low, high } of marks) {
    sums[2 * bucket] = (sums[2 * bucket] ?? 0) ^ low;
    sums[2 * bucket + 1] = (sums[2 * bucket + 1] ?? 0) ^ high;
  }
  const bytes = Buffer.alloc(summaryBytes);
  sums.forEach((sum, i) => void bytes.writeUInt32LE(sum, 4 * i));
  return bytes;
}

/** Numbers of the buckets whose hashes differ. */
export function differingBuckets(a: Uint8Array, b: Uint8Array): number[] {
  return Array.from({ length: summaryBuckets }, (_, bucket) => bucket).filter((bucket) => {
    const at = bucket * bucketHashBytes;
    const end = at + bucketHashBytes;
    return Buffer.compare(a.subarray(at, end), b.subarray(at, end)) !== 0;
  });
}
