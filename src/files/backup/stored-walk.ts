/**
 * Follows the links of stored DAGs level by level, so that each level reads a pack once. It reads
 * the nodes, and the leaves in packs that are not intact, and so learns what lacks a block.
 */
import { rmSync } from 'node:fs';
import { openDatabase } from '#base/system/sqlite.ts';
import { linksOf } from '#content/ipld/dag.ts';
import { cidOfWalkKey, keyOfLink, type WalkKey } from '#content/ipld/dag-walk.ts';
import { type BlockLocation, blobOf, keyOfBlob } from './block-index.ts';
import type { PackId } from './layout.ts';
import { type BlockKind, blockKinds } from './pack-index.ts';
import { forEachParallel } from './parallel.ts';
import type { StoredBlocks } from './stored-blocks.ts';

const packsAtOnce = 8;

/** A block that need not be read has no level. */
const schema = `
  PRAGMA journal_mode = OFF;
  PRAGMA synchronous = OFF;
  PRAGMA cache_size = -16384;
  BEGIN;
  CREATE TABLE found (
    key BLOB PRIMARY KEY, pack TEXT, offset INTEGER, length INTEGER, kind INTEGER, level INTEGER
  ) WITHOUT ROWID;
  CREATE INDEX found_by_pack ON found (pack, offset);
  CREATE INDEX found_by_level ON found (level, pack, offset) WHERE level IS NOT NULL;
  CREATE TABLE links (child BLOB, parent BLOB, PRIMARY KEY (child, parent)) WITHOUT ROWID`;

/** Of a `partial` DAG the top block is there, and of a `lost` one it is not. */
export type DagState = 'whole' | 'partial' | 'lost';

export interface StoredWalk {
  /** Calls must not overlap. */
  add(roots: Iterable<WalkKey>): Promise<void>;
  /** For a block that the walk has come to. */
  stateOf(key: WalkKey): DagState;
  isWhole(): boolean;
  packs(): PackId[];
  locationsIn(pack: PackId): BlockLocation[];
  sizes(): { readonly bytes: number; readonly nodeBytes: number };
  clear(): void;
  close(): void;
}

const locationOf = (row: Record<string, unknown>): BlockLocation => ({
  key: keyOfBlob(row.key),
  pack: String(row.pack),
  offset: Number(row.offset),
  length: Number(row.length),
  kind: Number(row.kind) as BlockKind,
});

/** `file` is for its tables. It leaves out the DAGs that `skips` knows to be whole. */
export function createStoredWalk(
  blocks: StoredBlocks,
  file: string,
  skips: (key: WalkKey) => boolean = () => false,
): StoredWalk {
  const db = openDatabase(file);
  db.exec(schema);
  const insert = db.prepare('INSERT OR IGNORE INTO found VALUES (?, ?, ?, ?, ?, ?)');
  const move = db.prepare('UPDATE found SET pack = ?, offset = ?, level = NULL WHERE key = ?');
  const remove = db.prepare('DELETE FROM found WHERE key = ?');
  const insertLink = db.prepare('INSERT OR IGNORE INTO links VALUES (?, ?)');
  const parentsOf = db.prepare('SELECT parent FROM links WHERE child = ?');
  const allPacks = db.prepare('SELECT DISTINCT pack FROM found');
  const allOfPack = db.prepare('SELECT * FROM found WHERE pack = ? ORDER BY offset');
  const levelPacks = db.prepare('SELECT DISTINCT pack FROM found WHERE level = ?');
  const levelOfPack = db.prepare(
    'SELECT * FROM found WHERE level = ? AND pack = ? ORDER BY offset',
  );
  const sums = db.prepare(
    'SELECT total(length) AS bytes, total(length * (kind > 0)) AS nodes FROM found',
  );
  const broken = new Map<WalkKey, DagState>();
  let level = 0;

  function noteBroken(first: WalkKey, state: DagState): void {
    if (broken.has(first)) return;
    broken.set(first, state);
    const keys = [first];
    for (const key of keys)
      for (const row of parentsOf.all(blobOf(key))) {
        const parent = keyOfBlob(row.parent);
        if (broken.has(parent)) continue;
        broken.set(parent, 'partial');
        keys.push(parent);
      }
  }

  function visit(key: WalkKey, parent: WalkKey | null): void {
    if (skips(key)) return;
    const [location] = broken.has(key) ? [] : blocks.locationsOf(key);
    if (location === undefined) {
      noteBroken(key, 'lost');
      if (parent !== null) noteBroken(parent, 'partial');
      return;
    }
    const { pack, offset, length, kind } = location;
    const isToRead = kind !== blockKinds.leaf || !blocks.isIntact(pack);
    insert.run(blobOf(key), pack, offset, length, kind, isToRead ? level : null);
    if (isToRead && parent !== null) insertLink.run(blobOf(key), blobOf(parent));
  }

  async function follow(at: number, from: PackId): Promise<void> {
    const locations = levelOfPack.all(at, from).map(locationOf);
    for await (const [{ key, pack, offset }, bytes] of blocks.read(locations)) {
      if (bytes === null) {
        remove.run(blobOf(key));
        noteBroken(key, 'lost');
        continue;
      }
      if (pack !== from) move.run(pack, offset, blobOf(key));
      for (const link of linksOf(cidOfWalkKey(key), bytes)) visit(keyOfLink(link), key);
    }
  }

  return {
    async add(roots) {
      for (const root of roots) visit(root, null);
      for (let rows = levelPacks.all(level); rows.length > 0; rows = levelPacks.all(level)) {
        const at = level;
        level += 1;
        await forEachParallel(rows, packsAtOnce, ({ pack }) => follow(at, String(pack)));
      }
    },
    stateOf: (key) => broken.get(key) ?? 'whole',
    isWhole: () => broken.size === 0,
    packs: () => allPacks.all().map(({ pack }) => String(pack)),
    locationsIn: (pack) => allOfPack.all(pack).map(locationOf),
    sizes() {
      const row = sums.get();
      return { bytes: Number(row?.bytes), nodeBytes: Number(row?.nodes) };
    },
    clear() {
      db.exec('DELETE FROM found; DELETE FROM links');
      broken.clear();
    },
    close() {
      db.close();
      rmSync(file, { force: true });
    },
  };
}
