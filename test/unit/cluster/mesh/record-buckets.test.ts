/** Two holders of records find out what differs from hashes alone. */
import { expect, test } from 'vitest';
import { createPrng } from '#base/prng.ts';
import {
  type Digest,
  decodeSummary,
  encodeSummary,
  summaryBuckets,
} from '#base/wire/cluster/gossip.ts';
import { bucketOf, differingBuckets, markOf, summarize } from '#cluster/mesh/record-buckets.ts';

const hashesOf = (digest: Digest): Uint8Array => summarize(digest.map(markOf));

const digestOf = (nodes: number): Digest =>
  Array.from({ length: nodes }, (_, i) => [
    ['members', `peer-${i}`, 1, 1] as Digest[number],
    ['health', `peer-${i}`, 1, 7] as Digest[number],
  ]).flat();

test('the order of records changes no bucket, and an empty digest differs in all', () => {
  const digest = digestOf(100);
  const shuffled = createPrng(1).shuffle(digest);
  expect(differingBuckets(hashesOf(digest), hashesOf(shuffled))).toEqual([]);
  expect(differingBuckets(hashesOf([]), hashesOf([]))).toEqual([]);
  expect(differingBuckets(hashesOf(digest), hashesOf([])).length).toBe(summaryBuckets);
});

test('exactly the buckets of what is newer, older, missing or more differ', () => {
  const prng = createPrng(2);
  for (let round = 0; round < 200; round++) {
    const mine = digestOf(50);
    const theirs = mine.map((line) => [...line] as Digest[number]);
    const changed = new Set<number>();
    for (let i = prng.int(5); i > 0; i--) {
      const at = prng.int(theirs.length);
      const line = theirs[at];
      if (line === undefined) continue;
      changed.add(bucketOf(line[0], line[1]));
      if (prng.chance(0.5)) line[3] += 1 + prng.int(3);
      else theirs.splice(at, 1);
    }
    expect(differingBuckets(hashesOf(mine), hashesOf(theirs))).toEqual(
      [...changed].sort((a, b) => a - b),
    );
  }
});

test('a summary travels whole or is refused', () => {
  const hashes = hashesOf(digestOf(3));
  expect(Buffer.from(decodeSummary(encodeSummary(hashes)))).toEqual(hashes);
  expect(() => decodeSummary(encodeSummary(hashes.subarray(1)))).toThrow(/512 bytes/);
});
