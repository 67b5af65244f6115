/**
 * Reads stored blocks and verifies their hash on every read. Code that passes on a block's bytes,
 * or counts the block as stored, reads it through this file.
 *
 * - A missing or corrupt block is forgotten, and every pin that lists it is requeued. Damage is
 *   reported, and the block is never served or counted as a copy.
 * - A block that fails with EIO is not a copy either, but its file stays until the bytes arrive
 *   from elsewhere. It may be the only copy, and the next read may succeed.
 * - An error unrelated to the block, such as too many open files, is thrown and changes nothing.
 */
import { AgentError } from '../../base/error.ts';
import type { PinStatus } from '../api.ts';
import { type BlockKey, matchesKey } from '../cid-text.ts';
import type { BlockStore } from './block-store.ts';
import { type PinTable, statusOf } from './pin-table.ts';

export interface VerifiedBlocks {
  /** Returns the block's bytes or a description of its defect. A proven defect forgets it. */
  inspect(key: BlockKey): Promise<Uint8Array | string>;
  /** For callers that can fetch elsewhere: returns null if the block is missing or unusable. */
  read(key: BlockKey): Promise<Uint8Array | null>;
  /** Stores a block; one that is here already is written anew if it can't be used. */
  put(holder: number, key: BlockKey, bytes: Uint8Array): Promise<void>;
}

export interface VerifiedBlocksDeps {
  readonly table: PinTable;
  readonly store: BlockStore;
  /** A pin lost a block and is queued again. */
  readonly onLost: (status: PinStatus) => void;
  /** A stored block turned out to be corrupt, unreadable or gone. */
  readonly onDamage?: (detail: string) => void;
}

interface Defect {
  readonly why: string;
  /** True if the file is missing or corrupt, false if the disk failed to read it. */
  readonly isProved: boolean;
}

/** Returns the defect that the error indicates, or null if the error concerns the process. */
function defectOf(thrown: unknown): Defect | null {
  if (!(thrown instanceof Error && 'code' in thrown)) return null;
  const isProved = thrown instanceof AgentError && thrown.code === 'not-found';
  return isProved || thrown.code === 'EIO'
    ? { why: `can't be read: ${thrown.message}`, isProved }
    : null;
}

export function createVerifiedBlocks(deps: VerifiedBlocksDeps): VerifiedBlocks {
  const { table, store, onLost } = deps;
  const losing = new Map<BlockKey, Promise<Uint8Array | string>>();

  async function see(key: BlockKey): Promise<Uint8Array | Defect> {
    if (!store.has(key)) return { why: 'is missing', isProved: true };
    try {
      const bytes = await store.get(key);
      if (await matchesKey(key, bytes)) return bytes;
      return { why: 'does not match its hash', isProved: true };
    } catch (thrown) {
      const defect = defectOf(thrown);
      if (defect === null) throw thrown;
      return defect;
    }
  }

  /** Reads the block again, as it may have been rewritten, and otherwise marks it as lost. */
  async function lose(key: BlockKey): Promise<Uint8Array | string> {
    const seen = await see(key);
    if (seen instanceof Uint8Array) return seen;
    if (store.has(key)) deps.onDamage?.(`block ${key} ${seen.why}`);
    if (seen.isProved) await store.forget(key);
    const why = `damaged: block ${key} ${seen.why}`;
    for (const row of table.requeueUsers(key, Date.now(), why)) onLost(statusOf(row));
    return seen.why;
  }

  async function inspect(key: BlockKey): Promise<Uint8Array | string> {
    const seen = await see(key);
    if (seen instanceof Uint8Array) return seen;
    // Serialize per block, so that one caller does not forget a block that another just repaired.
    const before = losing.get(key);
    const mine = (before ?? Promise.resolve()).then(
      () => lose(key),
      () => lose(key),
    );
    losing.set(key, mine);
    try {
      return await mine;
    } finally {
      if (losing.get(key) === mine) losing.delete(key);
    }
  }

  async function read(key: BlockKey): Promise<Uint8Array | null> {
    const seen = store.has(key) ? await inspect(key) : null;
    return typeof seen === 'string' ? null : seen;
  }

  return {
    inspect,
    read,
    put: async (holder, key, bytes) => {
      store.hold(holder, key); // protects it from collection during the read
      // An unreadable file can be dropped now that its bytes are available.
      if (store.has(key) && (await read(key)) === null) await store.forget(key);
      await store.put(holder, key, bytes);
    },
  };
}
