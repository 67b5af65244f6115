/**
 * Catches the search index up with the catalog, in short transactions between which queries are
 * answered. It reads the rows that the agent names as changed. If that list does not begin where
 * the index stopped, it compares the version of every row instead.
 */
import type { DatabaseSync } from 'node:sqlite';
import { setImmediate as yieldToEvents } from 'node:timers/promises';
import type { LogIndex } from '#base/brand.ts';
import type { RowName } from '#cluster/catalog/index/index-changes.ts';
import { pinsChanged } from '#cluster/catalog/pins/query-pins.ts';
import { allPages, statement } from '#cluster/catalog/query.ts';
import type { PackedRow } from '../plan/packs.ts';
import { searchedRanges } from '../plan/rows.ts';
import { inTransaction, setProgress, storedProgressOf } from './database.ts';
import { type Derive, pinType } from './derive.ts';

/** What the agent has applied since the last catch-up. */
export interface Changes {
  readonly catalogPath: string;
  readonly fromIndex: LogIndex;
  readonly toIndex: LogIndex;
  /** null if they are not known. */
  readonly rows: readonly RowName[] | null;
}

type Source = readonly [type: string, key: string];

const pageRows = 1000;
const checkedPinsMin = 256;
const transactionMsMax = 50;

function* pagesOfNamedRows(rows: readonly RowName[]): Generator<Source[]> {
  yield rows.map((row) => [row.slice(0, row.indexOf(' ')), row.slice(row.indexOf(' ') + 1)]);
}

function* pagesOfDifferingRows(db: DatabaseSync, hasFiles: boolean): Generator<Source[]> {
  const inRange = 'type = ?1 AND key > ?2 AND key <= ?3';
  const pageEnd = statement(
    db,
    `SELECT key FROM index_rows WHERE ${inRange} ORDER BY key LIMIT 1 OFFSET ${pageRows}`,
  );
  // The test for `from` is the one in cluster/catalog/index/index-changes.ts.
  const differing = statement(
    db,
    `SELECT key FROM index_rows AS here WHERE ${inRange}
       AND (type <> 'knowledge_graph' OR instr(value, x'6466726f6d'))
       AND NOT EXISTS (SELECT 1 FROM sources WHERE type = ?1 AND key = here.key AND pack IS NULL)
     UNION ALL
     SELECT key FROM sources AS here WHERE ${inRange} AND pack IS NULL
       AND version IS NOT (SELECT version FROM index_rows WHERE type = ?1 AND key = here.key)`,
  );
  for (const [type, start, end] of searchedRanges(hasFiles)) {
    for (let after = start; after !== end;) {
      const last = String(pageEnd.get(type, after, end)?.key ?? end);
      yield differing.all(type, after, last).map(({ key }) => [type, String(key)]);
      after = last;
    }
  }
}

/**
 * The state of a name leaves no tombstone, so no list of changes has its removal. This checks the
 * next pins of the index in turn, and returns those that the catalog no longer has.
 */
function nextRemovedPins(db: DatabaseSync, count: number): Source[] {
  const after = String(storedProgressOf(db, 'checked pins') ?? '');
  const sql = `SELECT key, EXISTS (SELECT 1 FROM pins WHERE cid = key) AS is_pinned FROM sources
    WHERE type = ? AND key > ? ORDER BY key LIMIT ?`;
  const rows = statement(db, sql).all(pinType, after, count);
  const next = String(rows[count - 1]?.key ?? '');
  if (next !== after) setProgress(db, 'checked pins', next);
  return rows.filter((row) => !row.is_pinned).map(({ key }) => [pinType, String(key)]);
}

function* pagesOfChangedPins(
  db: DatabaseSync,
  reached: LogIndex,
  toIndex: LogIndex,
): Generator<Source[]> {
  const above = Math.min(reached, toIndex);
  for (const page of allPages((after) => pinsChanged(db, { above, after, limit: pageRows }))) {
    yield page.changes.map(({ cid }) => [pinType, cid]);
    // More are checked than are added, so the removed ones cannot pile up.
    if (reached !== toIndex) yield nextRemovedPins(db, checkedPinsMin + 2 * page.changes.length);
  }
}

/** The next keys of the rows of packs that have not been read. */
export const unreadPacks = (db: DatabaseSync, after: string): string[] =>
  statement(db, `SELECT key FROM unread WHERE key > ? ORDER BY key LIMIT ${pageRows}`)
    .all(after)
    .map(({ key }) => String(key));

export function readPack(db: DatabaseSync, derive: Derive, key: string, rows: PackedRow[]): void {
  inTransaction(db, () => {
    derive.unpack(key, rows);
    derive.settle();
  });
}

export async function catchUp(
  db: DatabaseSync,
  derive: Derive,
  { fromIndex, toIndex, rows }: Changes,
  hasFiles: boolean,
): Promise<void> {
  const reached = Number(storedProgressOf(db, 'index') ?? 0);
  const isContinued = rows !== null && reached === fromIndex;
  const rowPages = isContinued ? pagesOfNamedRows(rows) : pagesOfDifferingRows(db, hasFiles);
  const pinPages = hasFiles ? pagesOfChangedPins(db, reached, toIndex) : [];
  for (const pages of [rowPages, pinPages])
    for (const page of pages) {
      let done = 0;
      do {
        const endMs = performance.now() + transactionMsMax;
        inTransaction(db, () => {
          while (done < page.length && performance.now() < endMs)
            derive.follow(...(page[done++] as Source));
        });
        await yieldToEvents();
      } while (done < page.length);
    }
  inTransaction(db, derive.settle);
  if (reached !== toIndex) setProgress(db, 'index', toIndex);
}
