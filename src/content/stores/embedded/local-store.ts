/**
 * Opens the blocks of the embedded store, and makes the table agree with them. The readable rows of
 * damaged files are copied first. Such a file is deleted only after the table knows what was lost,
 * so a crash in between repeats the work.
 */
import { readdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { errorText } from '../../../base/error.ts';
import type { ContentDb } from '../content-db.ts';
import { blockFoldersOf } from './block-files.ts';
import { type BlockRows, damagedPrefix, openBlockRows, rowFileName } from './block-rows.ts';
import { createLocalBlocks, type LocalBlocks } from './local-blocks.ts';
import { salvageRows } from './row-salvage.ts';
import { matchBlocks } from './store-watch.ts';

/** A copy of rows leaves this much of the disk to the log and the catalog. */
const spareBytes = 64 * 1024 * 1024;

export interface LocalStoreDeps {
  readonly db: ContentDb;
  readonly diskFree: () => number;
}

export interface LocalStore {
  readonly local: LocalBlocks;
  /** Describes each kind of damage that was found. */
  readonly damage: readonly string[];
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
    const detail = `the file of small blocks was damaged, and ${copied} blocks were saved from it`;
    return { folder, detail, isDone: true };
  } catch (thrown) {
    return kept(errorText(thrown));
  }
}

function openWith(rows: BlockRows, { db, diskFree }: LocalStoreDeps, dir: string): LocalStore {
  const local = createLocalBlocks(rows, dir);
  const { blocks } = blockFoldersOf(dir);
  const salvaged = readdirSync(blocks)
    .filter((name) => name.startsWith(damagedPrefix))
    .map((name) => salvage(join(blocks, name), rows, diskFree()));
  const lost = matchBlocks(db, local, { isSuspect: salvaged.length > 0, nowMs: Date.now() });
  if (salvaged.length > 0) db.sql.exec('PRAGMA wal_checkpoint(FULL)'); // syncs the table
  for (const { folder, isDone } of salvaged) if (isDone) rmSync(folder, { recursive: true });
  const damage = salvaged.map(({ detail }) => detail);
  if (lost > 0) damage.push(`${lost} stored blocks are gone`);
  return { local, damage, hasUnsalvaged: salvaged.some(({ isDone }) => !isDone) };
}

export function openLocalStore(deps: LocalStoreDeps, dir: string, mayRetry = true): LocalStore {
  const rows = openBlockRows(dir);
  try {
    return openWith(rows, deps, dir);
  } catch (thrown) {
    // The comparison may be the first to read a damaged page.
    const isDamaged = rows.findDamage() !== null;
    rows.close();
    if (isDamaged && mayRetry) return openLocalStore(deps, dir, false);
    throw thrown;
  }
}
