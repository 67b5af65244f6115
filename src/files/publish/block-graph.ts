/**
 * The links of public content, in memory. Each is kept once, however many roots share it. A root is
 * the parent of its first block, under a negative number.
 */
import { DatabaseSync } from 'node:sqlite';
import type { CID } from 'multiformats/cid';
import { rawCode } from '#content/ipld/cid-text.ts';
import { createPace } from '#content/ipld/pace.ts';

/** The search for a block's roots climbs this far, and less far once it has found one. */
const climbedMax = { without: 20_000, with: 500 };
const unlinkedAtOnce = 500;

export interface BlockGraph {
  /** The number of links. */
  size(): number;
  /** Returns the number of the child, and whether everything below it is linked. */
  link(parent: number, child: CID): { readonly id: number; readonly isWhole: boolean };
  markWhole(id: number): void;
  /** Some of the wanted roots above the block. Any block may be read as raw bytes. */
  rootsAbove(cid: CID, isWanted: (root: number) => boolean): number[];
  /** Removes a root, and the blocks that no other one has. */
  remove(root: number): Promise<void>;
  close(): void;
}

export function createBlockGraph(): BlockGraph {
  const db = new DatabaseSync(':memory:');
  db.exec(`
    CREATE TABLE blocks (id INTEGER PRIMARY KEY AUTOINCREMENT, hash BLOB, codec INTEGER,
      whole INTEGER, UNIQUE (hash, codec));
    CREATE TABLE links (parent INTEGER, child INTEGER, PRIMARY KEY (parent, child)) WITHOUT ROWID;
    CREATE INDEX by_child ON links (child)`);
  const find = db.prepare('SELECT id, whole FROM blocks WHERE hash = ? AND codec = ?');
  const insert = db.prepare('INSERT INTO blocks (hash, codec, whole) VALUES (?, ?, 0)');
  const addLink = db.prepare('INSERT OR IGNORE INTO links VALUES (?, ?)');
  const markWhole = db.prepare('UPDATE blocks SET whole = 1 WHERE id = ?');
  // A parent usually has a lower number than its children, so this order goes straight up.
  const above = db.prepare(
    `WITH RECURSIVE above (id) AS (
       SELECT id FROM blocks WHERE hash = ?1 AND ?2 IN (codec, ${rawCode})
       UNION SELECT parent FROM above CROSS JOIN links ON child = id ORDER BY 1
       LIMIT ${climbedMax.without})
     SELECT id FROM above`,
  );
  const unlink = db.prepare(
    `DELETE FROM links WHERE parent = ?1 AND child IN
     (SELECT child FROM links WHERE parent = ?1 LIMIT ${unlinkedAtOnce}) RETURNING child`,
  );
  const drop = db.prepare(
    'DELETE FROM blocks WHERE id = ?1 AND NOT EXISTS (SELECT 1 FROM links WHERE child = ?1)',
  );
  let size = 0;

  function link(parent: number, { multihash, code }: CID): ReturnType<BlockGraph['link']> {
    const known = find.get(multihash.bytes, code);
    const id = Number(known?.id ?? insert.run(multihash.bytes, code).lastInsertRowid);
    size += Number(addLink.run(parent, id).changes);
    return { id, isWhole: known?.whole === 1 };
  }

  function rootsAbove(cid: CID, isWanted: (root: number) => boolean): number[] {
    const roots: number[] = [];
    let climbed = 0;
    for (const { id } of above.iterate(cid.multihash.bytes, cid.code)) {
      if (Number(id) < 0 && isWanted(Number(id))) roots.push(Number(id));
      climbed += 1;
      if (roots.length > 0 && climbed >= climbedMax.with) break;
    }
    return roots;
  }

  async function remove(root: number): Promise<void> {
    const pace = createPace();
    const gone = [root];
    for (let parent = gone.pop(); parent !== undefined && db.isOpen; parent = gone.pop()) {
      const rows = unlink.all(parent);
      size -= rows.length;
      if (rows.length === unlinkedAtOnce) gone.push(parent);
      for (const { child } of rows)
        if (drop.run(Number(child)).changes > 0) gone.push(Number(child));
      await pace();
    }
  }

  return {
    size: () => size,
    link,
    markWhole: (id) => void markWhole.run(id),
    rootsAbove,
    remove,
    close: () => db.close(),
  };
}
