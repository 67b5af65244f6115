/**
 * Remembers which entries the present process of this node's ipfs-cluster-service has listed. That
 * is the evidence for following an unpin (adoption/removal-rules.ts). It is kept in a temporary
 * database, and witness.ts condenses it into a mark that outlasts the agent.
 */
import { DatabaseSync } from 'node:sqlite';
import type { Ms } from '#base/brand.ts';
import { type TheirPin, writtenAtMsOf } from '#replication/adoption/their-pins.ts';

/** How long an entry is remembered after the last list that had it. */
const keptMs: Ms = 86_400_000;
/** The most rows that one sweep checks for their age, and the time between sweeps. */
const sweptMax = 5000;
const sweepsApartMs: Ms = 60_000;

export interface Sightings {
  /** Returns the service's process, if that can be told, and forgets what an earlier one listed. */
  checkProcess(): Promise<string | null>;
  /**
   * Call it before a request. Its result takes each entry that the service shows, unless a later
   * process has been found meanwhile. The answer to a write is no such entry.
   */
  recorder(): (entry: TheirPin) => void;
  has(cid: string, writtenAtMs: Ms): boolean;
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
  let sweepAtMs = 0;

  async function checkProcess(): Promise<string | null> {
    const running = await serviceProcess();
    if (running !== lister) db.exec('DELETE FROM seen');
    lister = running;
    if (nowMs() >= sweepAtMs) sweep();
    return running;
  }

  function sweep(): void {
    const end = String(pageEnd.get(sweptTo, sweptMax)?.cid ?? '');
    removeOld.run(sweptTo, end, nowMs() - keptMs);
    sweptTo = end;
    sweepAtMs = nowMs() + sweepsApartMs;
  }

  return {
    checkProcess,
    recorder: () => {
      const asked = lister;
      return (entry) => {
        if (asked !== null && asked === lister)
          insert.run(entry.cid, writtenAtMsOf(entry), Math.round(nowMs()));
      };
    },
    has: (cid, writtenAtMs) => find.get(cid, writtenAtMs) !== undefined,
    close: () => {
      if (db.isOpen) db.close();
    },
  };
}
