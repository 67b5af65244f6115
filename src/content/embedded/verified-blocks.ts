/**
 * Stored blocks as they are on the disk now. Whoever hands on a block's bytes, or calls it here,
 * reads it by this: it is hashed each time. One that is missing or has other bytes is forgotten,
 * and every pin that lists it goes back to be fetched: damage is told, never served, never counted
 * as a copy. One that the disk fails to read (EIO) is no copy either, but its file stays until its
 * bytes come from elsewhere: it may be the only one, and the next read may succeed. An error that
 * says nothing about the block (too many open files) is thrown and takes nothing.
 */
import { AgentError } from '../../base/error.ts';
import type { PinStatus } from '../api.ts';
import { type BlockKey, matchesKey } from '../cid-text.ts';
import type { BlockStore } from './block-store.ts';
import { type PinTable, statusOf } from './pin-table.ts';

export interface VerifiedBlocks {
  /** The block's bytes, or what is wrong with it; then it is forgotten, if that is proved. */
  look(key: BlockKey): Promise<Uint8Array | string>;
  /** The same for who can get it elsewhere: null when it is not here, or can't be used. */
  read(key: BlockKey): Promise<Uint8Array | null>;
  /** Stores a block; one that is here already is written anew if it can't be used. */
  put(holder: number, key: BlockKey, bytes: Uint8Array): Promise<void>;
}

export interface VerifiedBlocksDeps {
  readonly table: PinTable;
  readonly store: BlockStore;
  /** A pin lost a block and is queued again. */
  readonly onLost: (status: PinStatus) => void;
}

interface Defect {
  readonly why: string;
  /** The file is gone or has other bytes, as opposed to a disk that doesn't give them. */
  readonly isProved: boolean;
}

/** What the error says about the block, or null: it is about this process. */
function defectOf(thrown: unknown): Defect | null {
  if (!(thrown instanceof Error && 'code' in thrown)) return null;
  const isProved = thrown instanceof AgentError && thrown.code === 'not-found';
  return isProved || thrown.code === 'EIO'
    ? { why: `can't be read: ${thrown.message}`, isProved }
    : null;
}

export function createVerifiedBlocks({ table, store, onLost }: VerifiedBlocksDeps): VerifiedBlocks {
  const losing = new Map<BlockKey, Promise<Uint8Array | string>>();

  async function see(key: BlockKey): Promise<Uint8Array | Defect> {
    if (!store.has(key)) return { why: 'is missing', isProved: true };
    try {
      const bytes = await store.get(key);
      if (await matchesKey(key, bytes)) return bytes;
      return { why: 'has other bytes', isProved: true };
    } catch (thrown) {
      const defect = defectOf(thrown);
      if (defect === null) throw thrown;
      return defect;
    }
  }

  /** Looks once more: it may have been written anew since, and is lost for good otherwise. */
  async function lose(key: BlockKey): Promise<Uint8Array | string> {
    const seen = await see(key);
    if (seen instanceof Uint8Array) return seen;
    if (seen.isProved) await store.forget(key);
    const why = `damaged: block ${key} ${seen.why}`;
    for (const row of table.requeueUsers(key, Date.now(), why)) onLost(statusOf(row));
    return seen.why;
  }

  async function look(key: BlockKey): Promise<Uint8Array | string> {
    const seen = await see(key);
    if (seen instanceof Uint8Array) return seen;
    // One at a time for a block: nobody forgets what another has just seen damaged and mended.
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
    const seen = store.has(key) ? await look(key) : null;
    return typeof seen === 'string' ? null : seen;
  }

  return {
    look,
    read,
    put: async (holder, key, bytes) => {
      store.hold(holder, key); // not collected while it is looked at
      // What the disk doesn't give back is let go of now that its bytes are at hand.
      if (store.has(key) && (await read(key)) === null) await store.forget(key);
      await store.put(holder, key, bytes);
    },
  };
}
