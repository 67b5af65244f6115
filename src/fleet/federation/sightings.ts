/**
 * Remembers which entries the present process of this node's ipfs-cluster-service has listed. That
 * is the evidence for following an unpin (adoption/removal-rules.ts). It ends with that process
 * and with the agent, so it is kept in a temporary database.
 */
import { DatabaseSync } from 'node:sqlite';
import type { Ms } from '../../base/brand.ts';
import { type TheirPin, writtenAtMsOf } from '../../replication/adoption/their-pins.ts';

/** How long an entry is remembered after the last list that had it. */
const keptMs: Ms = 86_400_000;
/** So many rows are checked for their age before each list. */
const sweptMax = 5000;

export interface Sightings {
  /** Call it before a list is requested. */
  beginList(): Promise<void>;
  /** Takes each entry that the service shows when asked. The answer to a write is no such entry. */
  note(entry: TheirPin): void;
  /**
   * Call it after the service has answered that it lacks some entries. Its result says whether the
   * process that gave those answers has listed an entry.
   */
  confirm(): Promise<(cid: string, writtenAtMs: Ms) => boolean>;
  close(): void;
}

export function createSightings(
  serviceProcess: () => Promise<string | null>,
  nowMs: () => Ms,
): Sightings {
  const db = new DatabaseSync('');
  db.exec(`PRAGMA journal_mode = OFF; PRAGMA cache_size = -2000; BEGIN;
    CREATE TABLE seen (cid TEXT PRIMARY KEY, written INT, listed INT) WITHOUT ROWID`);
  const insert = db.prepare('INSERT OR REPLACE INTO seen VALUES (?, ?, ?)');
  const find = db.prepare('SELECT 1 FROM seen WHERE cid = ? AND written = ?');
  const pageEnd = db.prepare(
    'SELECT max(cid) AS cid FROM (SELECT cid FROM seen WHERE cid > ? ORDER BY cid LIMIT ?)',
  );
  const removeOld = db.prepare('DELETE FROM seen WHERE cid > ? AND cid <= ? AND listed < ?');
  let lister: string | null = null;
  let sweptTo = '';

  async function checkProcess(): Promise<void> {
    const running = await serviceProcess();
    if (running !== lister) db.exec('DELETE FROM seen');
    lister = running;
  }

  function sweep(): void {
    const end = String(pageEnd.get(sweptTo, sweptMax)?.cid ?? '');
    removeOld.run(sweptTo, end, nowMs() - keptMs);
    sweptTo = end;
  }

  return {
    beginList: async () => {
      await checkProcess();
      sweep();
    },
    note: (entry) => {
      if (lister !== null) insert.run(entry.cid, writtenAtMsOf(entry), Math.round(nowMs()));
    },
    confirm: async () => {
      await checkProcess();
      return (cid, writtenAtMs) => find.get(cid, writtenAtMs) !== undefined;
    },
    close: () => {
      if (db.isOpen) db.close();
    },
  };
}
