/**
 * The indexes of a generation in one SQLite file, so that memory does not grow with the backup. The
 * file is a cache: an entry counts only while the target lists its pack with the right size.
 */
import { rmSync } from 'node:fs';
import type { DatabaseSync } from 'node:sqlite';
import type { WalkKey } from '../content/formats/dag-walk.ts';
import { createSemaphore } from '../system/semaphore.ts';
import { isSqliteDamage, isSqliteMisfit, openDatabase, transactionsOf } from '../system/sqlite.ts';
import type { Generation, PackId } from './layout.ts';
import {
  type BlockKind,
  blockKinds,
  type IndexEntry,
  type PackFacts,
  type PackIndex,
  readIndex,
  soundAmong,
} from './pack-index.ts';
import { nullIfLost, type Repository } from './repository.ts';

const readsAtOnce = 4;

const schema = `
  PRAGMA busy_timeout = 60000;
  PRAGMA journal_mode = WAL;
  PRAGMA synchronous = NORMAL;
  PRAGMA cache_size = -32768;
  CREATE TABLE IF NOT EXISTS packs (number INTEGER PRIMARY KEY, id TEXT UNIQUE, facts TEXT);
  CREATE TABLE IF NOT EXISTS blocks (
    key BLOB, pack INTEGER, offset INTEGER, length INTEGER, kind INTEGER, PRIMARY KEY (key, pack)
  ) WITHOUT ROWID`;

export interface Place extends IndexEntry {
  readonly pack: PackId;
}

export interface BlockIndex {
  /** For temporary tables. */
  readonly db: DatabaseSync;
  factsOf(pack: PackId): PackFacts | undefined;
  /** The packs that are listed with their index and the right size, and not marked as damaged. */
  intact(): PackId[];
  /** Where the block was written, in intact packs first. */
  placesOf(key: WalkKey): Place[];
  /** A place of the block that stands for everything below it too, or null. */
  wholeAt(key: WalkKey): Place | null;
  /** Notes a pack. It is intact if the generation has its files. */
  add(pack: PackId, index: PackIndex): void;
  /** Judges the packs again, after the generation's files have changed. */
  judge(): void;
}

export const blobOf = (key: WalkKey): Buffer => Buffer.from(key, 'latin1');
export const keyOfBlob = (blob: unknown): WalkKey =>
  Buffer.from(blob as Uint8Array).toString('latin1');

function removeCache(path: string): void {
  for (const suffix of ['', '-wal', '-shm']) rmSync(path + suffix, { force: true });
}

function openCache(path: string, isSecondTry = false): DatabaseSync {
  let db: DatabaseSync | undefined;
  try {
    db = openDatabase(path);
    db.exec(schema);
    return db;
  } catch (thrown) {
    db?.close();
    if (isSecondTry || !isSqliteMisfit(thrown)) throw thrown;
    removeCache(path);
    return openCache(path, true);
  }
}

function createBlockIndex(db: DatabaseSync, { files, paths }: Generation): BlockIndex {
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
  let sound = new Set<PackId>();
  for (const row of db.prepare('SELECT * FROM packs').iterate()) {
    ids.set(Number(row.number), String(row.id));
    facts.set(String(row.id), JSON.parse(String(row.facts)));
  }

  const isIntact = (id: PackId, { bytes, isScanned }: PackFacts): boolean =>
    !isScanned &&
    files.get(paths.pack(id)) === bytes &&
    files.has(paths.index(id)) &&
    !files.has(paths.mark(id));

  function placesOf(key: WalkKey): Place[] {
    const places = selectBlock.all(blobOf(key)).flatMap((row): Place | [] => {
      const pack = ids.get(Number(row.pack));
      // Another command may have added the pack since.
      if (pack === undefined) return [];
      const kind = Number(row.kind) as BlockKind;
      return { key, pack, offset: Number(row.offset), length: Number(row.length), kind };
    });
    return places.sort((a, b) => Number(intact.has(b.pack)) - Number(intact.has(a.pack)));
  }

  const standsForAll = ({ pack, kind }: Place): boolean =>
    kind === blockKinds.leaf ? intact.has(pack) : kind === blockKinds.whole && sound.has(pack);

  return {
    db,
    factsOf: (pack) => facts.get(pack),
    intact: () => [...intact.keys()],
    placesOf,
    wholeAt: (key) => placesOf(key).find(standsForAll) ?? null,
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
      // A run relies only on sound packs and on its own, and fails if it can't write one of those.
      intact.set(pack, own);
      sound.add(pack);
    },
    judge() {
      intact = new Map([...facts].filter(([id, own]) => isIntact(id, own)));
      sound = soundAmong(intact);
    },
  };
}

/** Runs `work` with the cache at `path`, after it has got the indexes that it lacks. */
export async function withBlockIndex<T>(
  repository: Repository,
  generation: Generation,
  path: string,
  work: (index: BlockIndex) => Promise<T>,
): Promise<T> {
  const db = openCache(path);
  try {
    const index = createBlockIndex(db, generation);
    const reads = createSemaphore(readsAtOnce);
    const failed = new AbortController();
    async function fetch(pack: PackId): Promise<void> {
      const found = await readIndex(repository, generation, pack).catch(nullIfLost);
      if (found !== null) index.add(pack, found);
    }
    const lacking = generation.indexed.filter((pack) => index.factsOf(pack) === undefined);
    await Promise.all(
      lacking.map((pack) =>
        reads.run(async () => (failed.signal.aborted ? undefined : fetch(pack))),
      ),
    ).finally(() => failed.abort());
    index.judge();
    return await work(index);
  } catch (thrown) {
    // The next command builds the cache anew.
    if (isSqliteDamage(thrown)) removeCache(path);
    throw thrown;
  } finally {
    db.close();
  }
}
