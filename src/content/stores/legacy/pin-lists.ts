/** Keeps the block lists of releases up to 0.3.0 up to date, until they end. See list-import.ts. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { BlockKey } from '../../formats/cid-text.ts';
import type { ContentDb } from '../content-db.ts';
import type { NodeId } from '../node-id.ts';
import { firstSpan, leavesMark, noListsLease } from '../stored-states.ts';
import { endLists, hasNoLists } from './list-import.ts';

const keysAtOnce = 2000;

export interface RecordedLeaf {
  readonly id: NodeId;
  readonly key: BlockKey;
}

export interface PinLists {
  areKept(): boolean;
  /** Replaces the list of a pin that is not `pinned`. The commit that completes it syncs this. */
  write(id: number, keys: readonly BlockKey[]): Promise<void>;
  remove(id: number): void;
  /** The block with that number in the pin's list, or null. */
  blockAt(id: number, seq: number): BlockKey | null;
  /** Deletes all lists. */
  end(): Promise<void>;
  /** Whether release 0.4.0 may have converted lists here, and its links are not checked yet. */
  mayHaveFalseLeaves(): boolean;
  /** Pages through the nodes that have no recorded links, although their codec allows some. */
  leavesAfter(node: NodeId): { leaves: RecordedLeaf[]; next: NodeId | null };
  markLeavesChecked(): void;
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
  const unchecked = `holder = ${noListsLease} AND block = ${leavesMark.unchecked}`;
  const isUnchecked = sql.prepare(`SELECT 1 FROM holds WHERE ${unchecked}`);
  const markChecked = sql.prepare(
    `UPDATE holds SET block = ${leavesMark.checked} WHERE ${unchecked}`,
  );
  const pageEnd = sql.prepare(
    `SELECT max(id) AS id FROM
     (SELECT id FROM nodes WHERE id > ? AND id < ${firstSpan} ORDER BY id LIMIT ${keysAtOnce})`,
  );
  const leaves = sql.prepare(
    `SELECT n.id, key FROM nodes n CROSS JOIN blocks b ON b.id = n.id >> 2
     WHERE n.id > ? AND n.id <= ? AND n.id % 4 > 0 AND links = 0`,
  );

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
    mayHaveFalseLeaves: () => isUnchecked.get() !== undefined,
    leavesAfter: (node) => {
      const next = pageEnd.get(node)?.id as NodeId | null;
      return { leaves: leaves.all(node, next) as unknown as RecordedLeaf[], next };
    },
    markLeavesChecked: () => void markChecked.run(),
    end: async () => {
      // The links were made from the lists, so damage in those must be found first.
      if (q !== null) await db.check.passed();
      if (q === null) return;
      db.durably(() => sql.exec(endLists));
      q = null;
    },
  };
}
