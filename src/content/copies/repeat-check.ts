/**
 * Checks a large block that is read often at a third of the cost of its hash. When it is stored, or
 * has matched the hash twice, its GMAC is kept, and later reads are compared with that. The secret
 * and the tags never leave this thread, so other bytes can't be made to pass.
 */
import { createCipheriv, createSecretKey, randomBytes } from 'node:crypto';
import { LRUCache } from 'lru-cache';
import { type BlockKey, matchesKey } from '../ipld/cid-text.ts';

const bytesMin = 64 * 1024;
const blocksMax = 8192;
/** A block that was read once has no tag yet, so that a single read costs no more than its hash. */
const readOnce = '';

export interface RepeatCheck {
  readonly matches: typeof matchesKey;
  /** The caller has just hashed these bytes. */
  learn(key: BlockKey, bytes: Uint8Array): void;
}

export function createRepeatCheck(hashes = matchesKey): RepeatCheck {
  const secret = createSecretKey(randomBytes(16));
  const nonce = randomBytes(12);
  const tags = new LRUCache<BlockKey, string>({ max: blocksMax });

  function tagOf(bytes: Uint8Array): string {
    const cipher = createCipheriv('aes-128-gcm', secret, nonce);
    cipher.setAAD(bytes);
    cipher.final();
    return cipher.getAuthTag().toString('latin1');
  }

  return {
    matches: async (key, bytes) => {
      if (bytes.length < bytesMin) return hashes(key, bytes);
      const known = tags.get(key);
      const tag = known === undefined ? readOnce : tagOf(bytes);
      if (tag === known) return true;
      const isIntact = await hashes(key, bytes);
      if (isIntact) tags.set(key, tag);
      return isIntact;
    },
    learn: (key, bytes) => {
      if (bytes.length >= bytesMin) tags.set(key, tagOf(bytes));
    },
  };
}
