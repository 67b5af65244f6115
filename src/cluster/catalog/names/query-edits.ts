/** What the editor of a name and the holder of leases need to know, each read at one index. */
import type { DatabaseSync } from 'node:sqlite';
import { z } from 'zod';
import type { CidText, LogIndex, PeerId } from '#base/brand.ts';
import { decodeResult } from '#base/wire/cluster/command.ts';
import { ticketSchema } from '#base/wire/files/edit-command.ts';
import { limitFenceAt } from '../index/limit-fences.ts';
import { indexGet, indexKeys, readRow } from '../index/query-index.ts';
import { type Holds, holdsGet } from '../pins/holds.ts';
import { type PinRecord, pinsGet, tombstonesGet } from '../pins/query-pins.ts';
import { defineQuery, pageLimitMax, statement } from '../query.ts';
import { type Stopping, sealedPeersOf, stoppingOf } from '../replication/drain-seals.ts';
import {
  type Fence,
  fenceRow,
  isTokenRevoked,
  type Made,
  noFence,
  sinceOf,
  type TicketRecord,
  ticketRowId,
  ticketRows,
  unusedTicket,
} from './edit-rows.ts';
import { type Lineage, lineageOf, type NameState } from './name-lineage.ts';
import { type Indexing, type NameRecord, namesCount, namesGet, namesIndexing } from './names.ts';

export const fenceOf = (db: DatabaseSync): Fence => readRow(db, fenceRow, '')?.value ?? noFence;

export interface UsedKey {
  readonly requestHash: string;
  /** null if the request was no edit. */
  readonly made: Made | null;
}

function usedKeyOf(db: DatabaseSync, key: string): UsedKey | null {
  const row = statement(db, 'SELECT request_hash, result FROM idempotency WHERE key = ?').get(key);
  if (row === undefined) return null;
  const result = decodeResult(row.result as Uint8Array);
  const isEdit = result.ok && 'moved' in Object(result.value);
  return { requestHash: String(row.request_hash), made: isEdit ? (result.value as Made) : null };
}

export interface EditBase {
  readonly record: NameRecord | null;
  /** The pin of the current version. */
  readonly pin: PinRecord | null;
  readonly fence: Fence;
  /** The nodes whose drain is sealed. */
  readonly drained: readonly PeerId[];
  readonly stopping: Stopping | null;
  /** This list and the next have the order of the question. */
  readonly tickets: readonly TicketRecord[];
  readonly keys: readonly (UsedKey | null)[];
  readonly revoked: readonly string[];
}

/** A name as the base of edits, and what the catalog would object to those edits. */
export const editsBase = defineQuery(
  z.object({
    name: z.string(),
    tickets: z.array(ticketSchema).default([]),
    keys: z.array(z.string()).default([]),
    tokens: z.array(z.string()).default([]),
  }),
  (db, { name, tickets, keys, tokens }): EditBase => {
    const record = namesGet(db, { name });
    return {
      record,
      pin: record && pinsGet(db, { cid: record.versions[0].cid }),
      fence: fenceOf(db),
      drained: sealedPeersOf(db),
      stopping: stoppingOf(db),
      tickets: tickets.map(
        (one) => readRow(db, ticketRows, ticketRowId(one))?.value ?? unusedTicket,
      ),
      keys: keys.map((key) => usedKeyOf(db, key)),
      revoked: tokens.filter((id) => isTokenRevoked(id, (at) => indexGet(db, at)?.value ?? null)),
    };
  },
);

export interface EditRows {
  readonly record: NameRecord | null;
  /** Counted only if the name is new. */
  readonly names: number;
  /** The fence of that limit, if the name is new. */
  readonly namesFence?: { readonly version: LogIndex } | null;
  /** The fence of the leases. */
  readonly fence: LogIndex;
  /** The holds of the new state, and then those of the versions that edits have made. */
  readonly holds: readonly [Holds, ...Holds[]];
  readonly hasTombstone: boolean;
  /** For each version of the name. */
  readonly indexing: readonly Indexing[];
}

/** The rows that the entry of an edit changes, if it moves the name to `cid`. */
export const editsRows = defineQuery(
  z.object({ name: z.string(), cid: z.string() }),
  (db, { name, cid }): EditRows => {
    const record = namesGet(db, { name });
    const versions = record?.versions ?? [];
    const edited = versions.filter(({ edit }, at) => (at === 0 ? edit : edit !== 'last' && edit));
    const cids = [cid, ...edited.map((version) => version.cid)];
    return {
      record,
      names: record === null ? namesCount(db, {}) : 0,
      ...(record === null && { namesFence: indexGet(db, limitFenceAt('names')) }),
      fence: fenceOf(db).leases,
      holds: holdsGet(db, { cids }) as [Holds, ...Holds[]],
      hasTombstone: tombstonesGet(db, { cid }) !== null,
      indexing: namesIndexing(db, { cids: versions.map((version) => version.cid) }),
    };
  },
);

/** The `since` of the oldest ticket that has a row, or null. */
export const editsOldestTicket = defineQuery(z.object({}), (db): LogIndex | null => {
  const [key] = indexKeys(db, { ...ticketRows.range, limit: 1 }).keys;
  return key === undefined ? null : sinceOf(ticketRows.idOf(key));
});

export interface LeasedPin {
  readonly isState: boolean;
  readonly isAllocated: boolean;
}

export interface LeasedName extends NameState {
  readonly name: string;
  readonly isAllocated: boolean;
  readonly lineage: Lineage;
  /** The successors in `lineage` that are allocated to the peer. */
  readonly allocated: readonly CidText[];
}

export interface LeaseFacts {
  /** No entry can rely on a lease with a lower index. */
  readonly fence: LogIndex;
  /**
   * This list and the next have the order of the question. A name stands for its current version.
   */
  readonly pins: readonly (LeasedPin | null)[];
  readonly names: readonly (LeasedName | null)[];
}

function leasedPinOf(db: DatabaseSync, cid: CidText, peer: PeerId): LeasedPin | null {
  const pin = pinsGet(db, { cid });
  return pin && { isState: pin.kind === 'state', isAllocated: pin.allocation.peers.includes(peer) };
}

function leasedNameOf(db: DatabaseSync, name: string, peer: PeerId): LeasedName | null {
  const record = namesGet(db, { name });
  if (record === null) return null;
  const [{ cid, version }] = record.versions;
  const isAllocated = (one: CidText): boolean => leasedPinOf(db, one, peer)?.isAllocated ?? false;
  const lineage = lineageOf(record, fenceOf(db).leases);
  const successors = lineage.branches.flatMap(({ end, restored }) => [end, ...restored]);
  const allocated = successors.map((one) => one.cid).filter(isAllocated);
  return { name, cid, version, isAllocated: isAllocated(cid), lineage, allocated };
}

const page = z.array(z.string()).max(pageLimitMax);

export const leasesFacts = defineQuery(
  z.object({ peer: z.string(), cids: page, names: page }),
  (db, { peer, cids, names }): LeaseFacts => ({
    fence: fenceOf(db).leases,
    pins: cids.map((cid) => leasedPinOf(db, cid, peer)),
    names: names.map((name) => leasedNameOf(db, name, peer)),
  }),
);
