/**
 * Opens the blocks of the embedded store, and makes the table agree with them. The readable rows of
 * damaged files are copied first. Such a file is deleted only after the table knows what was lost,
 * so a crash in between repeats the work.
 */
import { readdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { errorText } from '#base/error.ts';
import type { ContentDb } from '../content-db.ts';
import { blockFoldersOf } from './block-files.ts';
import {
  type BlockRows,
  damagedPrefix,
  openBlockRows,
  type Row,
  rowFileName,
  rowFileOf,
} from './block-rows.ts';
import { createLocalBlocks, type LocalBlocks } from './local-blocks.ts';
import { loggedRows, salvageRows } from './row-salvage.ts';
import { hasGap, type LostBlocks, matchBlocks } from './store-watch.ts';

/** A copy of rows leaves this much of the disk to the log and the catalog. */
const spareBytes = 64 * 1024 * 1024;

interface LocalStoreDeps {
  readonly db: ContentDb;
  readonly diskFree: () => number;
}

export interface LocalStore {
  readonly local: LocalBlocks;
  /** Describes each kind of damage that was found. */
  readonly damage: readonly string[];
  readonly lost: LostBlocks;
  /** Whether a later start may copy more rows from a damaged file. */
  readonly hasUnsalvaged: boolean;
}

interface Salvaged {
  readonly folder: string;
  readonly detail: string;
  /** Whether a later attempt could copy nothing more. */
  readonly isDone: boolean;
}

function salvage(folder: string, rows: BlockRows, freeBytes: number): Salvaged {
  const kept = (why: string): Salvaged => {
    const detail = `the damaged small blocks in ${folder} are read again at the next start: ${why}`;
    return { folder, detail, isDone: false };
  };
  try {
    const sizes = readdirSync(folder).map((name) => statSync(join(folder, name)).size);
    const neededBytes = sizes.reduce((sum, size) => sum + size, spareBytes);
    if (freeBytes < neededBytes) return kept(`that needs ${neededBytes} free bytes`);
    const { copied, unreadablePages } = salvageRows(join(folder, rowFileName), rows);
    if (unreadablePages > 0) return kept(`the disk could not read ${unreadablePages} pages`);
    const detail = `${rowFileName} was damaged, and ${copied} small blocks were saved from it`;
    return { folder, detail, isDone: true };
  } catch (thrown) {
    return kept(errorText(thrown));
  }
}

/** Writes the rows of the log that the table lists and SQLite has dropped. Returns their number. */
function restoreLogged({ sql }: ContentDb, rows: BlockRows, logged: Iterable<Row>): number {
  const isListed = sql.prepare('SELECT 1 FROM blocks WHERE key = ?');
  const dropped = [...logged].filter(([key]) => isListed.get(key) && rows.sizeOf(key) === null);
  if (dropped.length === 0) return 0;
  rows.writeNow(dropped);
  rows.syncNow();
  return dropped.length;
}

function openWith(
  { db, diskFree }: LocalStoreDeps,
  { dir, rows, logged }: { dir: string; rows: BlockRows; logged: Iterable<Row> },
): LocalStore {
  const local = createLocalBlocks(rows, dir);
  const { blocks } = blockFoldersOf(dir);
  const isIncomplete = hasGap(db, local);
  // The missing blocks may only be hidden, and a write to a damaged file could destroy them.
  if (isIncomplete) rows.checkNow();
  const restored = restoreLogged(db, rows, logged);
  const salvaged = readdirSync(blocks)
    .filter((name) => name.startsWith(damagedPrefix))
    .map((name) => salvage(join(blocks, name), rows, diskFree()));
  const isSuspect = isIncomplete || restored + salvaged.length > 0;
  const lost = matchBlocks(db, local, { isSuspect, nowMs: Date.now() });
  if (salvaged.length > 0) db.sql.exec('PRAGMA wal_checkpoint(FULL)'); // syncs the table
  for (const { folder, isDone } of salvaged) if (isDone) rmSync(folder, { recursive: true });
  const damage = salvaged.map(({ detail }) => detail);
  if (restored > 0 && salvaged.length === 0)
    damage.push(`${rowFileOf(dir)}-wal was damaged, and ${restored} blocks were saved from it`);
  const [place] = lost.places.values();
  if (place !== undefined) damage.push(`${lost.count} stored blocks are gone, such as ${place}`);
  return { local, damage, lost, hasUnsalvaged: salvaged.some(({ isDone }) => !isDone) };
}

export function openLocalStore(deps: LocalStoreDeps, dir: string, mayRetry = true): LocalStore {
  const logged = loggedRows(rowFileOf(dir));
  const rows = openBlockRows(dir);
  try {
    return openWith(deps, { dir, rows, logged });
  } catch (thrown) {
    // The comparison may be the first to read a damaged page.
    const isDamaged = rows.findDamage() !== null;
    rows.close();
    if (isDamaged && mayRetry) return openLocalStore(deps, dir, false);
    throw thrown;
  }
}
