/**
 * All tables of one connection with their shared digest and counters. The only place that names
 * every state table; the order of `state` is the order of dumps.
 */
import type { DatabaseSync } from 'node:sqlite';
import type { PeerId } from '#base/brand.ts';
import type { Certificate, Role } from '#base/wire/cluster/member.ts';
import { decode as decodeCbor } from '#base/wire/encoding/cbor.ts';
import { createIndexChanges, type IndexChanges } from '../index/index-changes.ts';
import { createPlacementCounts, type PlacementCounts } from '../replication/placement-counts.ts';
import { type Counters, createCounters } from './counters.ts';
import { withDeferredPuts } from './deferred-puts.ts';
import { createSetDigest, emptyDigest, type SetDigest } from './digest.ts';
import { withRowCache } from './row-cache.ts';
import type {
  BallotRow,
  CertificateRow,
  DrainRow,
  FederationPeerRow,
  FederationRow,
  IdempotencyRow,
  IndexRow,
  MemberRow,
  NetworkKeyRow,
  PauseRow,
  PinRow,
  RevocationRow,
  SessionResultRow,
  SessionRow,
  StatementRow,
  TakeoverRow,
  TokenRow,
  TombstoneRow,
} from './schema.ts';
import { specs } from './schema.ts';
import { createTable, type Row, type Table } from './table.ts';

export interface Tables extends Readonly<ReturnType<typeof createStateTables>> {
  readonly roles: MemberRoles;
  readonly state: readonly Table<Row>[];
  readonly counters: Counters;
  readonly placements: PlacementCounts;
  readonly digest: SetDigest;
  readonly changes: IndexChanges;
  /** Maintains `allocated`, the derived index from a peer to its pins. */
  allocate(peer: string, cid: string): void;
  deallocate(peer: string, cid: string): void;
  clear(): void;
  /** Drops the rows that are kept in memory, after a rollback or when another connection wrote. */
  forget(): void;
  /** Fills the derived tables again from the rows. */
  rebuildDerived(): void;
}

export const allocatedPeersOf = (row: PinRow): string[] => JSON.parse(row.peers) as string[];

interface MemberRoles {
  /** null if the peer is not a member. */
  of(peer: PeerId): Role | null;
  /** Must be called whenever the members may have changed. */
  reset(): void;
}

/** The members' roles, kept in memory because every allocation checks them. */
function createMemberRoles(members: Table<MemberRow>): MemberRoles {
  const roles = new Map<PeerId, Role>();
  return {
    of: (peer) => {
      const row = roles.has(peer) ? null : members.get(peer);
      if (row !== null) roles.set(peer, (decodeCbor(row.certificate) as Certificate).role);
      return roles.get(peer) ?? null;
    },
    reset: () => roles.clear(),
  };
}

function createStateTables(db: DatabaseSync, digest: SetDigest) {
  const table = <R extends Row>(name: keyof typeof specs): Table<R> =>
    createTable<R>(db, digest, specs[name]);
  return {
    members: table<MemberRow>('members'),
    pins: withDeferredPuts(withRowCache(table<PinRow>('pins'))),
    tombstones: table<TombstoneRow>('tombstones'),
    index: withRowCache(table<IndexRow>('index')),
    sessions: table<SessionRow>('sessions'),
    results: table<SessionResultRow>('results'),
    idempotency: table<IdempotencyRow>('idempotency'),
    ballots: table<BallotRow>('ballots'),
    takeovers: table<TakeoverRow>('takeovers'),
    drains: table<DrainRow>('drains'),
    pauses: withRowCache(table<PauseRow>('pauses')),
    tokens: table<TokenRow>('tokens'),
    revocations: table<RevocationRow>('revocations'),
    certificates: table<CertificateRow>('certificates'),
    statements: table<StatementRow>('statements'),
    federation: withRowCache(table<FederationRow>('federation')),
    federationPeers: table<FederationPeerRow>('federationPeers'),
    networkKeys: table<NetworkKeyRow>('networkKeys'),
  };
}

export function createTables(db: DatabaseSync): Tables {
  const digest = createSetDigest();
  const counters = createCounters(db);
  const placements = createPlacementCounts(db);
  const insertAllocated = db.prepare(
    'INSERT INTO allocated (peer, cid) VALUES (?, ?) ON CONFLICT DO NOTHING',
  );
  const removeAllocated = db.prepare('DELETE FROM allocated WHERE peer = ? AND cid = ?');
  const allocate = (peer: string, cid: string): void => {
    insertAllocated.run(peer, cid);
  };
  const named = createStateTables(db, digest);
  const state = Object.values(named) as unknown as Table<Row>[];
  return {
    ...named,
    state,
    roles: createMemberRoles(named.members),
    counters,
    placements,
    digest,
    changes: createIndexChanges(),
    allocate,
    deallocate: (peer, cid) => {
      removeAllocated.run(peer, cid);
    },
    clear: () => {
      for (const one of state) one.clear();
      db.exec('DELETE FROM allocated; DELETE FROM counters');
      digest.load(emptyDigest);
    },
    forget: () => {
      for (const table of [named.pins, named.index, named.pauses, named.federation]) table.forget();
    },
    rebuildDerived: () => {
      counters.recount();
      placements.recount();
      for (const row of named.pins.rows())
        for (const peer of allocatedPeersOf(row)) allocate(peer, row.cid);
    },
  };
}

/** Recomputes the digest from every row. It differs only if a write bypassed `Table`. */
export function recomputeDigest(tables: Tables): string {
  const digest = createSetDigest();
  for (const table of tables.state)
    for (const row of table.rows()) digest.add(digest.hashOf(table.spec.name, table.valuesOf(row)));
  return digest.text();
}
