/** What only a store in kubo asks of the block table and the pin table. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { CidText } from '../../../base/brand.ts';
import type { BlockKey } from '../../formats/cid-text.ts';
import type { ContentDb, Statement } from '../content-db.ts';

/** A list of this many links stays below 1 MiB. */
export const keysPerPage = 10_000;
const pinsAskedMax = 8;

export type KeyPages = AsyncIterable<readonly BlockKey[]> | Iterable<readonly BlockKey[]>;

export type TableQueries = ReturnType<typeof createTableQueries>;

export function createTableQueries({ sql }: ContentDb) {
  const cidOf = sql.prepare('SELECT cid FROM pins WHERE id = ?');
  const lost = sql.prepare('SELECT 1 FROM blocks WHERE key = ? AND bytes < 0');
  const copies = sql.prepare(
    `SELECT cid FROM pin_blocks JOIN pins ON pins.id = pin
     WHERE block = (SELECT id FROM blocks WHERE key = ?) AND +state = 'pinned'
     LIMIT ${pinsAskedMax}`,
  );
  const listed = sql.prepare(
    `SELECT seq AS at, key FROM pin_blocks JOIN blocks ON blocks.id = block
     WHERE pin = ? AND seq > ? ORDER BY seq LIMIT ${keysPerPage}`,
  );
  const held = sql.prepare(
    `SELECT block AS at, key FROM holds JOIN blocks ON blocks.id = block
     WHERE holder = ? AND block > ? ORDER BY block LIMIT ${keysPerPage}`,
  );
  const nextBlock = sql.prepare('SELECT min(id) AS id FROM blocks WHERE id >= ?');
  const unpinned = sql.prepare(
    `SELECT key FROM blocks WHERE id >= ?1 AND id < ?1 + ${keysPerPage} AND NOT EXISTS (
     SELECT 1 FROM pin_blocks CROSS JOIN pins ON pins.id = pin
     WHERE block = blocks.id AND state = 'pinned')`,
  );

  async function* keysBy(queries: readonly Statement[], id: number): AsyncGenerator<BlockKey[]> {
    for (const query of queries)
      for (let after: number | undefined = -1; after !== undefined; ) {
        const rows = query.all(id, after) as { at: number; key: BlockKey }[];
        yield rows.map(({ key }) => key);
        after = rows.length < keysPerPage ? undefined : rows.at(-1)?.at;
      }
  }

  /** The blocks that no complete copy lists. */
  async function* unpinnedKeys(): AsyncGenerator<BlockKey[]> {
    const firstFrom = (id: number) => (nextBlock.get(id) as { id: number | null }).id;
    const keys: BlockKey[] = [];
    for (let id = firstFrom(0); id !== null; id = firstFrom(id + keysPerPage)) {
      for (const { key } of unpinned.all(id)) keys.push(String(key));
      if (keys.length >= keysPerPage) yield keys.splice(0, keysPerPage);
      await nextTurn();
    }
    yield keys;
  }

  return {
    listedKeys: (id: number): KeyPages => keysBy([listed], id),
    /** The blocks that a pin lists or holds. */
    keysOf: (id: number): KeyPages => keysBy([listed, held], id),
    unpinnedKeys,
    cidOf: (id: number): CidText | null => (cidOf.get(id)?.cid as CidText | undefined) ?? null,
    /** Whether the block was stored once, and was then found missing or corrupt. */
    isLost: (key: BlockKey): boolean => lost.get(key) !== undefined,
    /** Some of the complete copies that list the block. */
    copiesWith: (key: BlockKey): CidText[] => copies.all(key).map(({ cid }) => String(cid)),
  };
}
