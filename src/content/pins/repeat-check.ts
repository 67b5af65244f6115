/**
 * Checks a large block that is read often at a third of the cost of its hash. Once its bytes have
 * matched the hash twice, their GMAC is kept, and later reads are compared with that. The secret
 * and the tags never leave this thread, so other bytes can't be made to pass.
 */
import { createCipheriv, createSecretKey, randomBytes } from 'node:crypto';
import { LRUCache } from 'lru-cache';
import { type BlockKey, matchesKey } from '../formats/cid-text.ts';

const bytesMin = 64 * 1024;
const blocksMax = 8192;
/** A block that was read once has no tag yet, so that a single read costs no more than its hash. */
const readOnce = '';

export function createRepeatCheck(matches = matchesKey): typeof matchesKey {
  const secret = createSecretKey(randomBytes(16));
  const nonce = randomBytes(12);
  const tags = new LRUCache<BlockKey, string>({ max: blocksMax });

  function tagOf(bytes: Uint8Array): string {
    const cipher = createCipheriv('aes-128-gcm', secret, nonce);
    cipher.setAAD(bytes);
    cipher.final();
    return cipher.getAuthTag().toString('latin1');
  }

  return async (key, bytes) => {
    if (bytes.length < bytesMin) return matches(key, bytes);
    const known = tags.get(key);
    const tag = known === undefined ? readOnce : tagOf(bytes);
    if (tag === known) return true;
    const isIntact = await matches(key, bytes);
    if (isIntact) tags.set(key, tag);
    return isIntact;
  };
}
