/**
 * Hashes the next blocks of a stream in the thread pool, while the caller stores the earlier ones.
 * On one thread, hashing is the largest part of a restore.
 */

import { subtle } from 'node:crypto';
import type { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { present } from '#base/assert.ts';

/** A smaller block is hashed sooner than it is handed over. */
const pooledBytesMin = 16 * 1024;
const ahead = { blocks: 256, bytes: 4 * 1024 * 1024 };

interface Unchecked {
  readonly cid: CID;
  readonly bytes: Uint8Array;
}

interface Hashed extends Unchecked {
  /** If false, the caller has yet to check it. */
  readonly hasMatched: boolean;
}

async function hashed({ cid, bytes }: Unchecked): Promise<Hashed> {
  const { code, digest } = cid.multihash;
  if (code !== sha256.code || bytes.length < pooledBytesMin)
    return { cid, bytes, hasMatched: false };
  const found = await subtle.digest('SHA-256', bytes as Uint8Array<ArrayBuffer>).catch(() => null);
  return { cid, bytes, hasMatched: found !== null && Buffer.from(found).equals(digest) };
}

export async function* hashedAhead(blocks: AsyncIterable<Unchecked>): AsyncGenerator<Hashed> {
  const waiting: Promise<Hashed>[] = [];
  let waitingBytes = 0;
  for await (const block of blocks) {
    waiting.push(hashed(block));
    waitingBytes += block.bytes.length;
    while (waiting.length > ahead.blocks || waitingBytes > ahead.bytes) {
      const first = await present(waiting.shift(), 'a waiting block');
      waitingBytes -= first.bytes.length;
      yield first;
    }
  }
  yield* waiting;
}
