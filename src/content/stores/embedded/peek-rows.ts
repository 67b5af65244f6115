/**
 * Reads many small blocks with one query, and checks their hashes. It gives null for a block
 * that it can't vouch for, and reports nothing. The usual read of that block then finds the cause.
 */
import { hash } from 'node:crypto';
import { base32upper } from 'multiformats/bases/base32';
import type { WalkKey } from '../../ipld/dag-walk.ts';
import type { LocalBlocks } from './local-blocks.ts';

/** The CID's version and a codec of one byte. The multihash of sha2-256 follows them. */
const cidHeadBytes = 2;
const hashHead = '\x12\x20';

export function peekRows(
  local: Pick<LocalBlocks, 'readRows'> | null,
  keys: readonly WalkKey[],
): (Uint8Array | null)[] {
  if (local === null || keys.length === 0) return [];
  const multihashes = keys.map((key) => key.slice(cidHeadBytes));
  let rows: (Uint8Array | null)[];
  try {
    rows = local.readRows(
      multihashes.map((text) => base32upper.encode(Buffer.from(text, 'latin1'))),
    );
  } catch {
    return [];
  }
  return rows.map((row, at) =>
    row && multihashes[at] === hashHead + hash('sha256', row, 'binary') ? row : null,
  );
}
