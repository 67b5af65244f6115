/** What only a store in kubo asks of the block table and the pin table. */

import { setImmediate as nextTurn } from 'node:timers/promises';
import type { CidText } from '#base/brand.ts';
import type { BlockKey } from '../../ipld/cid-text.ts';
import type { BlockLinks, StoredNode } from '../block-links.ts';
import type { ContentDb, Statement } from '../content-db.ts';
import { aboveBlock } from '../content-schema.ts';
import { isLostSql, parentOfPin } from '../stored-states.ts';

/** A list of this many links stays below 1 MiB. */
export const keysPerPage = 10_000;
const pinsAskedMax = 8;

export type KeyPages = AsyncIterable<readonly BlockKey[]> | Iterable<readonly BlockKey[]>;

export type TableQueries = ReturnType<typeof createTableQueries>;

/** Gathers the keys of nodes into pages. */
export async function* keyPagesOf(nodes: AsyncIterable<StoredNode>): AsyncGenerator<BlockKey[]> {
  const keys: BlockKey[] = [];
  for await (const { key } of nodes) if (keys.push(key) === keysPerPage) yield keys.splice(0);
  yield keys;
}

export function createTableQueries({ sql }: ContentDb, links: BlockLinks) {
  const pinOf = sql.prepare('SELECT cid, blocks FROM pins WHERE id = ?');
  const lost = sql.prepare(`SELECT 1 FROM blocks WHERE key = ? AND ${isLostSql}`);
  const copies = sql.prepare(
    `${aboveBlock()} SELECT cid FROM above CROSS JOIN pins ON pins.id = -above.id
     WHERE +state = 'pinned' LIMIT ${pinsAskedMax}`,
  );
  const held = sql.prepare(
    `SELECT block AS at, key FROM holds JOIN blocks ON blocks.id = block
     WHERE holder = ? AND block > ? ORDER BY block LIMIT ${keysPerPage}`,
  );
  const loose = sql.prepare(
    `SELECT block AS at, key FROM loose JOIN blocks ON blocks.id = block
     WHERE block > ? ORDER BY block LIMIT ${keysPerPage}`,
  );
  const unfinished = sql.prepare(
    `SELECT id FROM pins WHERE state IN ('queued', 'fetching', 'failed', 'unavailable')
     AND EXISTS (SELECT 1 FROM links WHERE parent = -pins.id)`,
  );

  async function* keysBy(query: Statement, ...values: number[]): AsyncGenerator<BlockKey[]> {
    for (let after: number | undefined = -1; after !== undefined; await nextTurn()) {
      const rows = query.all(...values, after) as { at: number; key: BlockKey }[];
      yield rows.map(({ key }) => key);
      after = rows.length < keysPerPage ? undefined : rows.at(-1)?.at;
    }
  }

  const linkedKeys = (id: number): KeyPages => keyPagesOf(links.below(parentOfPin(id)));

  async function* keysOf(id: number): AsyncGenerator<readonly BlockKey[]> {
    yield* linkedKeys(id);
    yield* keysBy(held, id);
  }

  async function* unpinnedKeys(): AsyncGenerator<readonly BlockKey[]> {
    await links.released();
    yield* keysBy(loose);
    for (const { id } of unfinished.all()) yield* linkedKeys(id as number);
  }

  return {
    linkedKeys,
    /** The blocks that a pin links to or holds. */
    keysOf,
    /** The blocks that no complete copy has, and the others of copies that are being repaired. */
    unpinnedKeys,
    hasUnfinishedLinks: (): boolean => unfinished.get() !== undefined,
    blocksOf: (id: number): number => Number(pinOf.get(id)?.blocks ?? 0),
    cidOf: (id: number): CidText | null => (pinOf.get(id)?.cid as CidText | undefined) ?? null,
    /** Whether the block was stored once, and was then found missing or corrupt. */
    isLost: (key: BlockKey): boolean => lost.get(key) !== undefined,
    /** Some of the complete copies that contain the block. */
    copiesWith: (key: BlockKey): CidText[] => copies.all(key).map(({ cid }) => String(cid)),
  };
}
