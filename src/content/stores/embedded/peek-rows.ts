/**
 * Reads many small dag-pb blocks with one query, and checks their hashes. It gives null for a block
 * that it can't vouch for, and reports nothing. The usual read of that block then finds the cause.
 */
import { hash } from 'node:crypto';
import { base32upper } from 'multiformats/bases/base32';
import type { WalkKey } from '../../formats/dag-walk.ts';
import type { LocalBlocks } from './local-blocks.ts';

/** CIDv1 and dag-pb, and then the multihash of sha2-256. */
const cidHead = '\x01\x70';
const hashHead = '\x12\x20';

export function peekRows(
  local: Pick<LocalBlocks, 'readRows'> | null,
  keys: readonly WalkKey[],
): (Uint8Array | null)[] {
  if (local === null || keys.length === 0) return [];
  const multihashes = keys.map((key) => Buffer.from(key.slice(cidHead.length), 'latin1'));
  let rows: (Uint8Array | null)[];
  try {
    rows = local.readRows(multihashes.map((bytes) => base32upper.encode(bytes)));
  } catch {
    return [];
  }
  return rows.map((row, at) =>
    row && keys[at] === cidHead + hashHead + hash('sha256', row, 'binary') ? row : null,
  );
}
