/** A real catalog in memory, whose pins a test sets directly. It answers the real queries. */
import { DatabaseSync } from 'node:sqlite';
import { present } from '#base/assert.ts';
import { encode } from '#base/wire/encoding/cbor.ts';
import { type BackupHold, backupHoldRows } from '#base/wire/files/backup-hold.ts';
import { openCatalog } from '#cluster/catalog/catalog.ts';
import { fenceRow } from '#cluster/catalog/names/edit-rows.ts';
import { labelsText } from '#cluster/catalog/pins/pin-labels.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { type QueryArgs, type QueryName, queries } from '#cluster/catalog/queries.ts';
import { allocatedPeersOf, createTables } from '#cluster/catalog/storage/tables.ts';

export function pinRecord(
  cid: string,
  peers: readonly string[],
  change: Partial<PinRecord> = {},
): PinRecord {
  const version = peers.length === 0 ? 0 : 6;
  const allocation = { peers, version, reliesOn: [], term: 0, reason: '' };
  const policy = { name: 'a', min: 1, max: 1, labels: {}, expiresAtMs: null };
  const made = { version: 5, createdIndex: 5, createdAtMs: 1 };
  return { cid, bytes: 10, blocks: 1, ...policy, ...made, allocation, ...change };
}

export function createPinCatalog(pins: readonly PinRecord[] = []) {
  const db = new DatabaseSync(':memory:');
  openCatalog(db);
  const tables = createTables(db);
  let index = 9;

  function remove(cid: string): void {
    const old = tables.pins.get(cid);
    if (old === null) return;
    tables.pins.remove(old);
    tables.placements.add(old, -1);
    for (const peer of allocatedPeersOf(old)) tables.deallocate(peer, cid);
  }

  function put({ allocation, ...pin }: PinRecord): void {
    remove(pin.cid);
    const row = {
      cid: pin.cid,
      name: pin.name,
      bytes: pin.bytes,
      blocks: pin.blocks,
      copies_min: pin.min,
      copies_max: pin.max,
      labels: labelsText(pin.labels, pin.on ?? [], pin.kind),
      expires_at_ms: pin.expiresAtMs,
      version: pin.version,
      created_index: pin.createdIndex,
      created_at_ms: pin.createdAtMs,
      peers: JSON.stringify(allocation.peers),
      copies: allocation.peers.length,
      allocation_version: allocation.version,
      relies_on: JSON.stringify(allocation.reliesOn),
      allocation_term: allocation.term,
      allocation_reason: allocation.reason,
    };
    tables.pins.insert(row);
    tables.placements.add(row, 1);
    for (const peer of allocation.peers) tables.allocate(peer, pin.cid);
  }

  const ask = <Name extends QueryName>(name: Name, args: QueryArgs<Name>) => {
    tables.placements.flush();
    return queries[name](db, args);
  };
  function writeRow(key: string, value: object | null): void {
    const type = 'content_metadata';
    const old = tables.index.get(type, key);
    if (value !== null)
      tables.index.put({ type, key, version: index, at_ms: 0, value: encode(value) }, old);
    else if (old !== null) tables.index.remove(old);
  }

  /** Moves the name as an edit does: the passed state loses its pin. null removes the name. */
  function edit(name: string, state: PinRecord | null, settings: object = {}): number {
    remove(ask('names.get', { name })?.versions[0].cid ?? '');
    index += 1;
    writeRow(
      `$bw/name/${name}`,
      state && { versions: [{ cid: state.cid, edit: 'last' }], settings },
    );
    if (state === null) writeRow(fenceRow.at().key, { leases: index, tickets: 0 });
    else {
      const allocation = { ...state.allocation, version: index, reason: 'edit' };
      put({ ...state, name, kind: 'state', version: index, createdIndex: index, allocation });
    }
    return index;
  }

  /** Points the name to other content. It keeps `keep` versions, each with its pin. */
  function move(name: string, pin: PinRecord, keep = 10): number {
    const { versions, settings } = present(ask('names.get', { name }), name);
    for (const { cid } of versions.slice(keep - 1)) remove(cid);
    index += 1;
    const kept = versions.slice(0, keep - 1);
    writeRow(`$bw/name/${name}`, { versions: [{ cid: pin.cid }, ...kept], settings });
    put({ ...pin, name, version: index, createdIndex: index });
    return index;
  }

  pins.forEach(put);
  return {
    appliedIndex: () => index,
    ask,
    query: async <Name extends QueryName>(name: Name, args: QueryArgs<Name>) => ask(name, args),
    get: (cid: string) => present(ask('pins.get', { cid }), cid),
    /** Each of these is a log entry. */
    put: (pin: PinRecord) => put({ ...pin, version: ++index }),
    edit,
    move,
    /** Writes or removes a reserved row. */
    setRow: (key: string, value: object | null) => {
      index += 1;
      writeRow(key, value);
    },
    allocate: (cid: string, change: Partial<PinRecord['allocation']>) => {
      const pin = present(ask('pins.get', { cid }), cid);
      put({ ...pin, allocation: { ...pin.allocation, ...change, version: ++index } });
    },
    /** Writes or removes the hold of a backup. */
    hold: (hold: BackupHold | null) => {
      index += 1;
      writeRow(backupHoldRows.at('0').key, hold);
    },
    remove: (cid: string) => {
      remove(cid);
      tables.tombstones.insert({ cid, removed_index: ++index, removed_at_ms: 0 });
    },
  };
}
