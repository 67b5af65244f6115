/** Keeps the block lists of releases up to 0.3.0 up to date, until they end. See list-import.ts. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { BlockKey } from '../../formats/cid-text.ts';
import type { ContentDb } from '../content-db.ts';
import { endLists, hasNoLists } from './list-import.ts';

const keysAtOnce = 2000;

export interface PinLists {
  areKept(): boolean;
  /** Replaces the list of a pin that is not `pinned`. The commit that completes it syncs this. */
  write(id: number, keys: readonly BlockKey[]): Promise<void>;
  remove(id: number): void;
  /** The block with that number in the pin's list, or null. */
  blockAt(id: number, seq: number): BlockKey | null;
  /** Deletes all lists. */
  end(): Promise<void>;
}

export function createPinLists(db: ContentDb): PinLists {
  const { sql } = db;
  const prepareAll = () => ({
    remove: sql.prepare('DELETE FROM pin_blocks WHERE pin = ?'),
    add: sql.prepare('INSERT INTO pin_blocks SELECT ?, ?, id FROM blocks WHERE key = ?'),
    blockAt: sql.prepare(
      'SELECT key FROM pin_blocks JOIN blocks ON id = block WHERE pin = ? AND seq = ?',
    ),
  });
  let q = sql.prepare(hasNoLists).get() === undefined ? prepareAll() : null;

  async function write(id: number, keys: readonly BlockKey[]): Promise<void> {
    for (let from = 0; from < keys.length; from += keysAtOnce) {
      if (from > 0) await nextTurn();
      db.together(() => {
        if (from === 0) q?.remove.run(id);
        for (const [i, key] of keys.slice(from, from + keysAtOnce).entries())
          q?.add.run(id, from + i, key);
      });
    }
  }

  return {
    areKept: () => q !== null,
    write,
    remove: (id) => void q?.remove.run(id),
    blockAt: (id, seq) => (q?.blockAt.get(id, seq)?.key as BlockKey | undefined) ?? null,
    end: async () => {
      // The links were made from the lists, so damage in those must be found first.
      if (q !== null) await db.check.passed();
      if (q === null) return;
      db.durably(() => sql.exec(endLists));
      q = null;
    },
  };
}
