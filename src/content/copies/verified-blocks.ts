/**
 * Reads stored blocks and verifies their hash on every read. Code that passes on a block's bytes,
 * or counts the block as stored, reads it through this file.
 *
 * - A missing or corrupt block is forgotten, and every pin that contains it is requeued. Damage is
 *   reported once, and the block is never served or counted as a copy. Its repair is read back.
 * - A block that can't be read for any other reason is not a copy either, but its file stays until
 *   the bytes arrive from elsewhere. It may be the only copy, and the next read may succeed.
 * - An error unrelated to the block, such as too many open files, is thrown and changes nothing.
 */
import { AgentError, isExhaustion, systemCode } from '#base/error.ts';
import type { Allocate } from '#base/system/lent-buffers.ts';
import { systemReason } from '#base/system-reason.ts';
import type { PinStatus } from '../api.ts';
import type { BlockKey } from '../ipld/cid-text.ts';
import type { BlockStore } from '../stores/block-store.ts';
import { storeError } from '../stores/store-error.ts';
import { type PinTable, pinStatusOf } from './pin-table.ts';
import { createRepeatCheck } from './repeat-check.ts';

/** Beyond this many blocks that are known to be bad, the oldest may be reported again. */
const badMax = 100_000;

export interface VerifiedBlocks {
  /** Returns the block's bytes or a description of its defect. A proven defect forgets it. */
  inspect(key: BlockKey): Promise<Uint8Array | string>;
  /** For callers that can fetch elsewhere: returns null if the block is missing or unusable. */
  read(key: BlockKey, allocate?: Allocate): Promise<Uint8Array | null>;
  /**
   * Stores a block whose hash the caller has checked. One that is here already is written anew if
   * it can't be used. Throws `damaged` if such a repair can't be read back.
   */
  put(gcLease: number, key: BlockKey, bytes: Uint8Array): Promise<void>;
  /**
   * Runs `complete`, which makes a pin of these blocks `pinned`. A block may have failed since the
   * pin hashed it. Then this throws `damaged`, or requeues the pin if it failed during `complete`.
   */
  whileIntact<T>(keys: readonly BlockKey[], complete: () => Promise<T>): Promise<T>;
  /** Counts the damage that was found since the store was opened. */
  damageCount(): number;
  /** Describes a bad block that is needed and not repaired yet, by its place; or returns null. */
  anyDefect(): string | null;
}

export interface VerifiedBlocksDeps {
  readonly table: PinTable;
  readonly store: BlockStore;
  /** A pin lost a block and is queued again. */
  readonly onLost: (status: PinStatus) => void;
  /** A stored block turned out to be corrupt, unreadable or gone. */
  readonly onDamage?: (detail: string) => void;
  /** Such a block was read from the disk with the right hash. */
  readonly onRepair?: (detail: string) => void;
}

interface Defect {
  readonly why: string;
  /** True if the file is missing or corrupt, false if the disk failed to read it. */
  readonly isProved: boolean;
}

/**
 * Returns the defect that the error indicates. Returns null if the error concerns the process or
 * the whole store, as every other `AgentError` does.
 */
function defectOf(thrown: unknown): Defect | null {
  if (thrown instanceof AgentError)
    return thrown.code === 'not-found' ? { why: 'is missing', isProved: true } : null;
  if (isExhaustion(thrown) || systemCode(thrown) === '') return null;
  return { why: `can't be read: ${systemReason(thrown)} (${systemCode(thrown)})`, isProved: false };
}

export function createVerifiedBlocks(deps: VerifiedBlocksDeps): VerifiedBlocks {
  const { table, store, onLost } = deps;
  const losing = new Map<BlockKey, Promise<Uint8Array | string>>();
  /** The blocks that were reported and have not been read successfully since, with the defect. */
  const bad = new Map<BlockKey, string>();
  const check = createRepeatCheck();
  let damageCount = 0;

  async function see(key: BlockKey, allocate?: Allocate): Promise<Uint8Array | Defect> {
    try {
      const bytes = await store.get(key, allocate);
      if (await check.matches(key, bytes)) return bytes;
      return { why: 'does not match its hash', isProved: true };
    } catch (thrown) {
      const defect = defectOf(thrown);
      if (defect === null) throw storeError(thrown);
      // Asked only now, because a lookup costs as much as reading a small block.
      return store.has(key) ? defect : { why: 'is missing', isProved: true };
    }
  }

  /** Requeues the pinned pins that contain the block, and returns their number. */
  function requeueUsers(key: BlockKey, why: string): number {
    const rows = table.requeueUsers(key, Date.now(), `damaged: block ${key} ${why}`);
    for (const row of rows) onLost(pinStatusOf(row));
    return rows.length;
  }

  function report(key: BlockKey, why: string): void {
    if (bad.has(key)) return;
    const [oldest = key] = bad.keys();
    if (bad.size >= badMax) bad.delete(oldest);
    const defect = `${store.placeOf(key)} ${why}`;
    bad.set(key, defect);
    damageCount += 1;
    store.doubt();
    deps.onDamage?.(defect.includes(key) ? defect : `${defect} (${key})`);
  }

  function anyDefect(): string | null {
    for (const [key, defect] of bad) if (table.refers(key)) return defect;
    return null;
  }

  /** Reads the block again, as it may have been rewritten, and otherwise marks it as lost. */
  async function lose(key: BlockKey): Promise<Uint8Array | string> {
    const seen = await see(key);
    if (seen instanceof Uint8Array) return seen;
    // The pins go first, so that they are no copies even if the block can't be forgotten.
    if (requeueUsers(key, seen.why) > 0 || store.has(key)) report(key, seen.why);
    if (seen.isProved) await store.forget(key);
    return seen.why;
  }

  async function inspect(key: BlockKey, allocate?: Allocate): Promise<Uint8Array | string> {
    // A block that is still being written comes from memory, which proves nothing about the disk.
    const mayClear = bad.has(key) && !store.isWriting(key);
    const seen = await see(key, allocate);
    if (seen instanceof Uint8Array) {
      if (mayClear && bad.delete(key)) deps.onRepair?.(`block ${key} was read back intact`);
      return seen;
    }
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

  async function read(key: BlockKey, allocate?: Allocate): Promise<Uint8Array | null> {
    const seen = store.has(key) || table.refers(key) ? await inspect(key, allocate) : null;
    return typeof seen === 'string' ? null : seen;
  }

  return {
    inspect,
    read,
    put: async (gcLease, key, bytes) => {
      store.hold(gcLease, key); // protects it from collection during the read
      // An unreadable file can be dropped now that its bytes are available.
      if (store.has(key) && (await read(key)) === null) await store.forget(key);
      check.learn(key, bytes);
      await store.put(gcLease, key, bytes);
      if (!bad.has(key)) return;
      await store.flush(gcLease);
      const seen = await inspect(key);
      if (typeof seen === 'string')
        throw new AgentError('damaged', `block ${key} was written again, but still ${seen}`);
    },
    whileIntact: async (keys, complete) => {
      const badKeys = (): BlockKey[] => (bad.size === 0 ? [] : keys.filter((key) => bad.has(key)));
      for (const key of badKeys()) {
        const seen = await inspect(key);
        if (typeof seen === 'string') throw new AgentError('damaged', `block ${key} ${seen}`);
      }
      const result = await complete();
      for (const key of badKeys()) requeueUsers(key, 'failed while its pin was recorded');
      return result;
    },
    damageCount: () => damageCount,
    anyDefect,
  };
}

interface UnrepairedDeps {
  readonly table: Pick<PinTable, 'anyLostBlock'>;
  readonly store: Pick<BlockStore, 'placeOf'>;
  readonly verifiedBlocks: Pick<VerifiedBlocks, 'anyDefect' | 'damageCount'>;
  /** The former locations of the blocks that were missing at startup. */
  readonly places: ReadonlyMap<BlockKey, string>;
}

/**
 * Finds damage that the store could not repair so far, for the node's health and its incident. The
 * returned function describes one block that a pin needs and the store lacks, or is null.
 */
export function createUnrepaired(deps: UnrepairedDeps): () => string | null {
  const { table, store, verifiedBlocks, places } = deps;
  /** The count of damage when nothing was found. Until it changes, the table is not searched. */
  let cleanAt: number | null = null;

  function findLost(): string | null {
    const key = table.anyLostBlock();
    return key === null ? null : `${places.get(key) ?? store.placeOf(key)} is missing`;
  }

  return () => {
    if (cleanAt === verifiedBlocks.damageCount()) return null;
    const found = verifiedBlocks.anyDefect() ?? findLost();
    if (found === null) cleanAt = verifiedBlocks.damageCount();
    return found;
  };
}
