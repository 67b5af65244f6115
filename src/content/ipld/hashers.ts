/** The hash functions that blocks may be addressed by. BLAKE is loaded when first needed. */
import { hash } from 'node:crypto';
import { create } from 'multiformats/hashes/digest';
import type { MultihashHasher } from 'multiformats/hashes/interface';

/** The "hash" of a CID that contains its block. */
export const identityCode = 0x00;
export const hashNames = 'sha2-256, sha2-512, blake2b, blake3 or identity';

/** A shorter digest could be forged. */
const digestBytesMin = 20;
const digestBytesMax = 64;
/** blake2b with a digest of N bytes has this code plus N. */
const blake2bCode = 0xb200;

type Hash = (bytes: Uint8Array, length: number) => Uint8Array | Promise<Uint8Array>;

function hashOf(code: number): Hash | null {
  if (code === identityCode) return (bytes) => bytes;
  if (code === 0x12) return (bytes) => hash('sha256', bytes, 'buffer');
  if (code === 0x13) return (bytes) => hash('sha512', bytes, 'buffer');
  if (code === 0x1e)
    return async (bytes, dkLen) =>
      (await import('@noble/hashes/blake3.js')).blake3(bytes, { dkLen });
  const dkLen = code - blake2bCode;
  if (dkLen < digestBytesMin || dkLen > digestBytesMax) return null;
  return async (bytes) => (await import('@noble/hashes/blake2.js')).blake2b(bytes, { dkLen });
}

/** Whether a block with this multihash can be verified. */
export const isVerifiable = ({ code, size }: { code: number; size: number }): boolean =>
  code === identityCode ||
  (hashOf(code) !== null && size >= digestBytesMin && size <= digestBytesMax);

type Hasher = Omit<MultihashHasher, 'encode'>;

/** The hasher of a multihash code, or null. `truncate` is the length of the wanted digest. */
export function hasherOf(code: number): Hasher | null {
  const run = hashOf(code);
  if (run === null) return null;
  return {
    name: `0x${code.toString(16)}`,
    code,
    digest: async (bytes, { truncate = digestBytesMax } = {}) => {
      const length = Math.min(digestBytesMax, Math.max(digestBytesMin, truncate));
      const whole = await run(bytes, length);
      return create(code, code === identityCode ? whole : whole.subarray(0, length));
    },
  };
}
