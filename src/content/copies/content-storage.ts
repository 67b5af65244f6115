/**
 * Opens the local parts of the embedded engine: blocks, block table and pin table. They work
 * without the content thread or a running agent, which is how a restore imports a backup's blocks
 * into a new folder.
 */

import { mkdirSync } from 'node:fs';
import { present } from '#base/assert.ts';
import { freeBytesOfSync, lacksInodes } from '#base/system/disk-space.ts';
import { syncMany } from '#base/system/sync-many.ts';
import { type CarInput, type CarStats, readCar } from '../ipld/car-file.ts';
import { type BlockKey, parseCid } from '../ipld/cid-text.ts';
import { createBlockLinks } from '../stores/block-links.ts';
import { createBlockStore } from '../stores/block-store.ts';
import { type ContentDb, openContentDb } from '../stores/content-db.ts';
import { reserveOf } from '../stores/disk-quota.ts';
import { type BlockFiles, blockFoldersOf } from '../stores/embedded/block-files.ts';
import { type LocalStore, openLocalStore } from '../stores/embedded/local-store.ts';
import { createGeneration } from '../stores/generation.ts';
import type { EmbeddedOptions } from '../stores/options.ts';
import { watchWrites } from '../stores/write-watch.ts';
import { completePin } from './complete-pin.ts';
import { traceAndRecord } from './dag-trace.ts';
import { createPinTable } from './pin-table.ts';
import { createVerifiedBlocks } from './verified-blocks.ts';

export interface StorageDeps {
  /** Free bytes of the disk that holds `dir`; tests hand in a small disk. */
  readonly diskFree?: (dir: string) => number;
}

interface Opened {
  readonly tables: ContentDb;
  readonly opened: LocalStore | null;
  /** The damage for which the tables were made anew. */
  readonly replaced: string | null;
}

/** A damaged page may pass SQLite's own check, and fail when the blocks are compared. */
function openBoth(
  openTables: () => ContentDb,
  openBlocks: (db: ContentDb) => LocalStore | null,
  earlier: string | null = null,
): Opened {
  const tables = openTables();
  try {
    return { tables, opened: openBlocks(tables), replaced: earlier ?? tables.replaced };
  } catch (thrown) {
    tables.close();
    if (tables.damage() === null || earlier !== null) throw thrown;
    return openBoth(openTables, openBlocks, tables.damage());
  }
}

export function openStorage(
  /** `files` keeps the blocks' bytes somewhere other than in files. */
  deps: StorageDeps & { readonly files?: (db: ContentDb) => BlockFiles },
  options: Pick<EmbeddedOptions, 'dir' | 'reserveBytes' | 'roomFor' | 'storeBytesMax'>,
) {
  mkdirSync(options.dir, { recursive: true, mode: 0o700 });
  const { storeBytesMax = null } = options;
  const monoMs = (): number => performance.now();
  const blocksDir = deps.files === undefined ? blockFoldersOf(options.dir).blocks : options.dir;
  const diskFree = (): number => (deps.diskFree ?? freeBytesOfSync)(blocksDir);
  const isOutOfInodes = (): boolean => lacksInodes(blocksDir);
  const { tables, opened, replaced } = openBoth(
    () => openContentDb(options.dir),
    (db) => (deps.files === undefined ? openLocalStore({ db, diskFree }, options.dir) : null),
  );
  const local = opened?.local ?? null;
  const close = (): void => {
    local?.close();
    tables.close();
  };
  const db: ContentDb = { ...tables, close };
  const files = deps.files?.(db) ?? present(local, 'the local blocks');
  const counted = createGeneration({ db, monoMs }, options);
  // A new table stays behind until it has seen all rows. Later ones would count as leftovers.
  const generation = opened?.hasUnsalvaged ? { ...counted, caughtUp: () => undefined } : counted;
  const writes = watchWrites(files, { monoMs, diskFree });
  const store = createBlockStore(
    { db, files: writes.files, generation, monoMs, diskFree, isOutOfInodes },
    { reserveBytes: () => reserveOf(options), storeBytesMax },
  );
  const damage = [replaced ?? [], opened?.damage ?? []].flat();
  const places = opened?.lost.places ?? new Map<BlockKey, string>();
  const links = createBlockLinks(db);
  const table = createPinTable(db, links);
  return { db, files, store, links, table, generation, monoMs, local, damage, places, writes };
}

async function importInto(
  { db, store, links, table }: ReturnType<typeof openStorage>,
  source: CarInput,
  nowMs: number,
): Promise<CarStats> {
  try {
    const gcLease = -1;
    // The folder may have blocks already. They count only if they are intact.
    const verifiedBlocks = createVerifiedBlocks({ table, store, onLost: () => undefined });
    const stats = await readCar(source, (key, bytes) => verifiedBlocks.put(gcLease, key, bytes));
    await store.flush(gcLease);
    for (const text of stats.roots) {
      const { id } = present(table.ensure([text], nowMs)[0], 'the pin of a root');
      const deps = { store, links, table, verifiedBlocks };
      await traceAndRecord(deps, parseCid(text, 'cid'), { gcLease }, (trace) =>
        completePin(deps, id, trace, nowMs),
      );
    }
    store.endGcLease(gcLease);
    return stats;
  } finally {
    await store.settle(0);
    db.close();
  }
}

/**
 * Puts a CAR into the engine's folder `dir`, whose agent must not run, and pins its roots. A draft
 * is a folder that nothing uses unless this resolves, so its files are synced only at the end.
 */
export async function importBlocks(
  dir: string,
  source: CarInput,
  nowMs: number,
  { isDraft = false } = {},
): Promise<CarStats> {
  const storage = openStorage({}, { dir });
  if (isDraft) storage.local?.stopSyncing();
  const stats = await importInto(storage, source, nowMs);
  if (isDraft) await syncMany(dir);
  return stats;
}
