/**
 * The mirror's copy of its service's pinset. The service can list only all its pins, in no order,
 * so the list is streamed into a temporary database, which spills to disk and can be read in pages.
 * An incomplete list replaces nothing.
 */
import { DatabaseSync } from 'node:sqlite';
import { type ClusterAllocation, eachAllocation } from '#daemons/cluster/rest.ts';
import type { DaemonClient } from '#daemons/daemon-client.ts';
import { adoptableCidOf } from '#replication/adoption/their-pins.ts';
import { isPlaceholder } from './reallocate.ts';

const placeholdersMax = 64;

export interface ServicePinset {
  /** The placeholders that interrupted moves have left. They don't count as pins. */
  readonly placeholders: readonly string[];
  size(): number;
  get(cid: string): ClusterAllocation | undefined;
  /** The service's entries for our pin of this CID, under either version. */
  entries(ours: string): ClusterAllocation[];
  /** The CIDs of our pins for its entries, in order. */
  ourCids(after: string | null, limit: number): string[];
  /** Records one pin as it is now; null if the service has none. */
  set(cid: string, pin: ClusterAllocation | null): void;
  /** CIDs in order: all of them, or those that the service allocates to `peer`. */
  cids(after: string | null, limit: number, peer?: string): string[];
  /** The CIDs of our pins, in order, for the entries that have not been taken in as they are. */
  untaken(after: string | null, limit: number): string[];
  markTaken(ours: string): void;
  /** Whether exactly this entry has been taken in. */
  isTaken(pin: ClusterAllocation): boolean;
  close(): void;
}

/** An entry that was taken in from the `previous` list, and has not changed, counts as taken. */
export async function readServicePinset(
  client: DaemonClient,
  signal: AbortSignal,
  onPart: () => void,
  onEntry?: (pin: ClusterAllocation) => void,
  previous?: Pick<ServicePinset, 'isTaken'> | null,
): Promise<ServicePinset> {
  const db = new DatabaseSync('');
  db.exec(`PRAGMA journal_mode = OFF; PRAGMA cache_size = -4000; BEGIN;
    CREATE TABLE pins (cid TEXT PRIMARY KEY, peers TEXT, pin TEXT, ours TEXT, taken INT)
      WITHOUT ROWID;
    CREATE INDEX pins_by_ours ON pins (ours);
    CREATE INDEX pins_untaken ON pins (ours) WHERE taken = 0`);
  const insert = db.prepare('INSERT INTO pins VALUES (?, ?, ?, ?, ?)');
  const remove = db.prepare('DELETE FROM pins WHERE cid = ?');
  const find = db.prepare('SELECT pin FROM pins WHERE cid = ?');
  // A pin without allocations is for every peer.
  const page = db.prepare(`SELECT cid FROM pins WHERE cid > ?1
    AND (peers = '' OR instr(peers, ?2) > 0) ORDER BY cid LIMIT ?3`);
  const findAll = db.prepare('SELECT pin FROM pins WHERE ours = ? ORDER BY cid');
  const ourPage = db.prepare('SELECT DISTINCT ours FROM pins WHERE ours > ? ORDER BY ours LIMIT ?');
  const untakenPage = db.prepare(`SELECT DISTINCT ours FROM pins INDEXED BY pins_untaken
    WHERE taken = 0 AND ours > ? ORDER BY ours LIMIT ?`);
  const markTaken = db.prepare('UPDATE pins SET taken = 1 WHERE ours = ?');
  const findTaken = db.prepare('SELECT 1 FROM pins WHERE cid = ? AND pin = ? AND taken = 1');
  const placeholders: string[] = [];
  let size = 0;

  function set(cid: string, pin: ClusterAllocation | null, isTaken = false): void {
    if (!db.isOpen) return;
    size -= Number(remove.run(cid).changes);
    if (pin === null) return;
    insert.run(
      cid,
      (pin.allocations ?? []).map((peer) => ` ${peer} `).join(''),
      JSON.stringify(pin),
      adoptableCidOf(pin),
      Number(isTaken),
    );
    size += 1;
  }

  try {
    await eachAllocation(client, { signal, onPart }, (pin) => {
      onEntry?.(pin);
      if (!isPlaceholder(pin.cid)) set(pin.cid, pin, previous?.isTaken(pin));
      else if (placeholders.length < placeholdersMax) placeholders.push(pin.cid);
    });
  } catch (thrown) {
    db.close();
    throw thrown;
  }
  return {
    placeholders,
    set,
    size: () => size,
    get: (cid) => {
      const row = find.get(cid);
      return row && (JSON.parse(String(row.pin)) as ClusterAllocation);
    },
    entries: (ours) => findAll.all(ours).map(({ pin }) => JSON.parse(String(pin))),
    ourCids: (after, limit) => ourPage.all(after ?? '', limit).map(({ ours }) => String(ours)),
    cids: (after, limit, peer) =>
      page.all(after ?? '', peer ? ` ${peer} ` : ' ', limit).map(({ cid }) => String(cid)),
    untaken: (after, limit) => untakenPage.all(after ?? '', limit).map(({ ours }) => String(ours)),
    markTaken: (ours) => void markTaken.run(ours),
    isTaken: (pin) => findTaken.get(pin.cid, JSON.stringify(pin)) !== undefined,
    close: () => db.close(),
  };
}
