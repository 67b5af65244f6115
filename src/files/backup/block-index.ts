/**
 * The indexes of a generation in one SQLite file, so that memory does not grow with the backup. The
 * file is a cache: an entry counts only while the target lists its pack with the right size.
 */

import type { DatabaseSync } from 'node:sqlite';
import { present } from '#base/assert.ts';
import { openDatabase, transactionsOf } from '#base/system/sqlite.ts';
import type { WalkKey } from '#content/ipld/dag-walk.ts';
import type { Generation, PackId } from './layout.ts';
import {
  type BlockKind,
  blockKinds,
  completePacksOf,
  type IndexEntry,
  type PackFacts,
  type PackIndex,
  readIndex,
} from './pack-index.ts';
import { forEachParallel } from './parallel.ts';
import { nullIfLost, type Repository } from './repository.ts';
import type { Workspace } from './workspace.ts';

const readsAtOnce = 4;

const schema = `
  PRAGMA journal_mode = MEMORY;
  PRAGMA synchronous = OFF;
  PRAGMA locking_mode = EXCLUSIVE;
  PRAGMA cache_size = -32768;
  CREATE TABLE IF NOT EXISTS packs (number INTEGER PRIMARY KEY, id TEXT UNIQUE, facts TEXT);
  CREATE TABLE IF NOT EXISTS blocks (
    key BLOB, pack INTEGER, offset INTEGER, length INTEGER, kind INTEGER, PRIMARY KEY (key, pack)
  ) WITHOUT ROWID`;

export interface BlockLocation extends IndexEntry {
  readonly pack: PackId;
}

export interface BlockIndex {
  readonly generation: Generation;
  factsOf(pack: PackId): PackFacts | undefined;
  /** The packs that are listed with their index and the right size, and not marked as damaged. */
  intact(): PackId[];
  isIntact(pack: PackId): boolean;
  /** The total size of all blocks, including duplicates. */
  blockBytes(): number;
  /** Where the block was written, in intact packs first. */
  locationsOf(key: WalkKey): BlockLocation[];
  /** The locations of the block whose entire subtree is stored in intact packs. */
  wholeLocationsOf(key: WalkKey): BlockLocation[];
  /** Notes a pack. It is intact if the generation has its files. */
  add(pack: PackId, index: PackIndex): void;
  /** Recomputes which packs are intact, after the generation's files have changed. */
  refresh(): void;
}

export const blobOf = (key: WalkKey): Buffer => Buffer.from(key, 'latin1');
export const keyOfBlob = (blob: unknown): WalkKey =>
  Buffer.from(blob as Uint8Array).toString('latin1');

/** A lost index may be back when the next command runs. */
const forgetScanned = `
  DELETE FROM blocks WHERE pack IN (SELECT number FROM packs WHERE facts ->> 'isScanned');
  DELETE FROM packs WHERE facts ->> 'isScanned'`;

function createBlockIndex(db: DatabaseSync, generation: Generation): BlockIndex {
  const { files, faults, paths } = generation;
  const insertPack = db.prepare('INSERT OR IGNORE INTO packs (id, facts) VALUES (?, ?)');
  const selectPack = db.prepare('SELECT number FROM packs WHERE id = ?');
  // A pack may have a node twice: as partial, and later as whole.
  const insertBlock = db.prepare(
    `INSERT INTO blocks VALUES (?, ?, ?, ?, ?)
     ON CONFLICT DO UPDATE SET kind = min(kind, excluded.kind)`,
  );
  const selectBlock = db.prepare('SELECT pack, offset, length, kind FROM blocks WHERE key = ?');
  const inTransaction = transactionsOf(db);
  const ids = new Map<number, PackId>();
  const facts = new Map<PackId, PackFacts>();
  let intact = new Map<PackId, PackFacts>();
  let complete = new Set<PackId>();
  for (const row of db.prepare('SELECT * FROM packs').iterate()) {
    ids.set(Number(row.number), String(row.id));
    facts.set(String(row.id), JSON.parse(String(row.facts)));
  }

  const isIntact = (id: PackId, { bytes, isScanned }: PackFacts): boolean =>
    !isScanned &&
    !faults.has(id) &&
    files.get(paths.pack(id)) === bytes &&
    files.has(paths.index(id)) &&
    !files.has(paths.mark(id));

  function locationsOf(key: WalkKey): BlockLocation[] {
    const locations = selectBlock.all(blobOf(key)).map((row): BlockLocation => {
      const pack = present(ids.get(Number(row.pack)), 'the pack of a block');
      const kind = Number(row.kind) as BlockKind;
      return { key, pack, offset: Number(row.offset), length: Number(row.length), kind };
    });
    return locations.sort((a, b) => Number(intact.has(b.pack)) - Number(intact.has(a.pack)));
  }

  const coversSubtree = ({ pack, kind }: BlockLocation): boolean =>
    kind === blockKinds.leaf ? intact.has(pack) : kind === blockKinds.whole && complete.has(pack);

  return {
    generation,
    isIntact: (pack) => intact.has(pack),
    blockBytes: () => Number(db.prepare('SELECT total(length) AS sum FROM blocks').get()?.sum),
    factsOf: (pack) => facts.get(pack),
    intact: () => [...intact.keys()],
    locationsOf,
    wholeLocationsOf: (key) => locationsOf(key).filter(coversSubtree),
    add(pack, { entries, ...own }) {
      inTransaction(() => {
        insertPack.run(pack, JSON.stringify(own));
        const number = Number(selectPack.get(pack)?.number);
        for (const { key, offset, length, kind } of entries)
          insertBlock.run(blobOf(key), number, offset, length, kind);
        ids.set(number, pack);
      });
      facts.set(pack, own);
      if (!isIntact(pack, own)) return;
      // A run relies only on complete packs and on its own, and fails if it can't write one of
      // those.
      intact.set(pack, own);
      complete.add(pack);
    },
    refresh() {
      intact = new Map([...facts].filter(([id, own]) => isIntact(id, own)));
      complete = completePacksOf(intact);
    },
  };
}

async function fetchUncached(repository: Repository, index: BlockIndex): Promise<void> {
  const { generation } = index;
  const uncached = generation.indexed.filter((pack) => index.factsOf(pack) === undefined);
  await forEachParallel(uncached, readsAtOnce, async (pack) => {
    const found = await readIndex(repository, generation, pack).catch(nullIfLost);
    if (found !== null) index.add(pack, found);
  });
  index.refresh();
}

/** Runs `work` with the generation's cache, after fetching the indexes that are not cached. */
export function withBlockIndex<T>(
  repository: Repository,
  generation: Generation,
  workspace: Workspace,
  work: (index: BlockIndex) => Promise<T>,
): Promise<T> {
  return workspace.withCache(repository, generation, async (path) => {
    const db = openDatabase(path);
    try {
      db.exec(schema);
      if (db.prepare("SELECT 1 FROM packs WHERE facts ->> 'isScanned'").get())
        db.exec(forgetScanned);
      const index = createBlockIndex(db, generation);
      await fetchUncached(repository, index);
      return await work(index);
    } finally {
      db.close();
    }
  });
}
