/**
 * The tables of the catalog. All replicas must agree on the state tables, which are in the digest
 * and in every dump. Derived tables (allocated, counters) follow from them, and a restore rebuilds
 * them. Rows are keyed without rowids, so that nothing depends on insertion order. `search_docs`
 * and `search_text` are unused, but part of the schema version.
 */
import type { DatabaseSync } from 'node:sqlite';
import { AgentError } from '#base/error.ts';
import type { SqlValue } from './digest.ts';
import type { TableSpec } from './table.ts';

export type MemberRow = { peer: string; certificate: Uint8Array; voter: number; outgoing: number };

/** A pin with its allocation: one row, so that removing the pin removes both. */
export type PinRow = {
  cid: string;
  name: string;
  bytes: number | null;
  blocks: number | null;
  copies_min: number;
  copies_max: number;
  /** JSON object with sorted keys. */
  labels: string;
  expires_at_ms: number | null;
  /** Index of the entry that last changed the policy. */
  version: number;
  created_index: number;
  created_at_ms: number;
  /** JSON list of peers, sorted. */
  peers: string;
  copies: number;
  /** Index of the entry that last changed the allocation; 0: none yet. */
  allocation_version: number;
  /** JSON list: the verified copies that the last change of the allocation relied on. */
  relies_on: string;
  allocation_term: number;
  allocation_reason: string;
};

export type TombstoneRow = { cid: string; removed_index: number; removed_at_ms: number };

export type IndexRow = {
  type: string;
  key: string;
  version: number;
  at_ms: number;
  /** CBOR of the value. */
  value: Uint8Array;
};

export type SessionRow = {
  id: string;
  node: string;
  opened_index: number;
  last_index: number;
  seq_max: number;
  /** 1: evicted; kept for a while so that a late duplicate of its opening can't revive it. */
  closed: number;
};

export type SessionResultRow = { session: string; slot: number; seq: number; result: Uint8Array };

export type IdempotencyRow = {
  key: string;
  request_hash: string;
  at_index: number;
  result: Uint8Array;
};

export type BallotRow = { term: number; at_index: number; at_ms: number; ballot: Uint8Array };

export type TakeoverRow = { at_index: number; at_ms: number; record: Uint8Array };

/** A draining node: it avoids leadership, gets no new copies, and its copies move elsewhere. */
export type DrainRow = {
  peer: string;
  at_index: number;
  at_ms: number;
  owner: string;
  reason: string;
};

/** At most one row, `cluster`: no automatic action until it is cleared or has expired. */
export type PauseRow = {
  scope: string;
  at_index: number;
  at_ms: number;
  owner: string;
  reason: string;
  expires_at_ms: number | null;
};

/** A join token; `used_by` is null until its one use. */
export type TokenRow = {
  id: string;
  hash: string;
  grant_text: string;
  expires_at_ms: number;
  made_index: number;
  used_by: string | null;
  used_at_ms: number | null;
};

export type RevocationRow = {
  peer: string;
  name: string;
  floor: number;
  reason: string;
  at_index: number;
  at_ms: number;
};

/**
 * The latest certificate that the CA issued to a member since it joined; empty once it has left.
 */
export type CertificateRow = {
  peer: string;
  generation: number;
  certificate: string;
  at_index: number;
};

/** A private-network key that members accept. One is `sending`, and at most one is `added`. */
export type NetworkKeyRow = {
  fingerprint: string;
  key: string;
  cluster: string;
  state: 'added' | 'sending' | 'accepted';
  at_index: number;
  at_ms: number;
  owner: string;
};

/**
 * A statement that the CA signed about itself or a revoked key. The text is the primary key, so an
 * invalid statement cannot displace a valid one.
 */
export type StatementRow = {
  statement: string;
  kind: string;
  at_index: number;
  at_ms: number;
};

/** The ipfs-cluster that the agents run together; one row. */
export type FederationRow = { one: number; secret: string; at_index: number };

/** The cluster daemon of one member. */
export type FederationPeerRow = {
  node: string;
  kind: string;
  peer_id: string;
  /** JSON list of multiaddrs. */
  addresses: string;
  at_index: number;
};

export const specs = {
  members: {
    name: 'members',
    key: ['peer'],
    columns: ['peer', 'certificate', 'voter', 'outgoing'],
  },
  pins: {
    name: 'pins',
    key: ['cid'],
    columns: [
      'cid',
      'name',
      'bytes',
      'blocks',
      'copies_min',
      'copies_max',
      'labels',
      'expires_at_ms',
      'version',
      'created_index',
      'created_at_ms',
      'peers',
      'copies',
      'allocation_version',
      'relies_on',
      'allocation_term',
      'allocation_reason',
    ],
  },
  tombstones: {
    name: 'tombstones',
    key: ['cid'],
    columns: ['cid', 'removed_index', 'removed_at_ms'],
  },
  index: {
    name: 'index_rows',
    key: ['type', 'key'],
    columns: ['type', 'key', 'version', 'at_ms', 'value'],
  },
  sessions: {
    name: 'sessions',
    key: ['id'],
    columns: ['id', 'node', 'opened_index', 'last_index', 'seq_max', 'closed'],
  },
  results: {
    name: 'session_results',
    key: ['session', 'slot'],
    columns: ['session', 'slot', 'seq', 'result'],
  },
  idempotency: {
    name: 'idempotency',
    key: ['key'],
    columns: ['key', 'request_hash', 'at_index', 'result'],
  },
  ballots: { name: 'ballots', key: ['term'], columns: ['term', 'at_index', 'at_ms', 'ballot'] },
  takeovers: { name: 'takeovers', key: ['at_index'], columns: ['at_index', 'at_ms', 'record'] },
  drains: {
    name: 'drains',
    key: ['peer'],
    columns: ['peer', 'at_index', 'at_ms', 'owner', 'reason'],
  },
  pauses: {
    name: 'pauses',
    key: ['scope'],
    columns: ['scope', 'at_index', 'at_ms', 'owner', 'reason', 'expires_at_ms'],
  },
  tokens: {
    name: 'tokens',
    key: ['id'],
    columns: ['id', 'hash', 'grant_text', 'expires_at_ms', 'made_index', 'used_by', 'used_at_ms'],
  },
  revocations: {
    name: 'revocations',
    key: ['peer'],
    columns: ['peer', 'name', 'floor', 'reason', 'at_index', 'at_ms'],
  },
  certificates: {
    name: 'certificates',
    key: ['peer'],
    columns: ['peer', 'generation', 'certificate', 'at_index'],
  },
  networkKeys: {
    name: 'network_keys',
    key: ['fingerprint'],
    columns: ['fingerprint', 'key', 'cluster', 'state', 'at_index', 'at_ms', 'owner'],
  },
  statements: {
    name: 'statements',
    key: ['statement'],
    columns: ['statement', 'kind', 'at_index', 'at_ms'],
  },
  federation: { name: 'federation', key: ['one'], columns: ['one', 'secret', 'at_index'] },
  federationPeers: {
    name: 'federation_peers',
    key: ['node'],
    columns: ['node', 'kind', 'peer_id', 'addresses', 'at_index'],
  },
} as const satisfies Record<string, TableSpec>;

const firstTables = `
CREATE TABLE meta (key TEXT PRIMARY KEY, value TEXT NOT NULL) WITHOUT ROWID, STRICT;
CREATE TABLE members (peer TEXT PRIMARY KEY, certificate BLOB NOT NULL, voter INTEGER NOT NULL,
  outgoing INTEGER NOT NULL) WITHOUT ROWID, STRICT;
CREATE TABLE pins (cid TEXT PRIMARY KEY, name TEXT NOT NULL, bytes INTEGER, blocks INTEGER,
  copies_min INTEGER NOT NULL, copies_max INTEGER NOT NULL, labels TEXT NOT NULL,
  expires_at_ms REAL, version INTEGER NOT NULL, created_index INTEGER NOT NULL,
  created_at_ms REAL NOT NULL, peers TEXT NOT NULL, copies INTEGER NOT NULL,
  allocation_version INTEGER NOT NULL, relies_on TEXT NOT NULL, allocation_term INTEGER NOT NULL,
  allocation_reason TEXT NOT NULL) WITHOUT ROWID, STRICT;
CREATE INDEX pins_below_min ON pins (cid) WHERE copies < copies_min;
CREATE INDEX pins_below_max ON pins (cid) WHERE copies < copies_max;
CREATE INDEX pins_above_max ON pins (cid) WHERE copies > copies_max;
CREATE INDEX pins_expiring ON pins (expires_at_ms, cid) WHERE expires_at_ms IS NOT NULL;
CREATE TABLE allocated (peer TEXT NOT NULL, cid TEXT NOT NULL, PRIMARY KEY (peer, cid))
  WITHOUT ROWID, STRICT;
CREATE TABLE tombstones (cid TEXT PRIMARY KEY, removed_index INTEGER NOT NULL,
  removed_at_ms REAL NOT NULL) WITHOUT ROWID, STRICT;
CREATE INDEX tombstones_by_index ON tombstones (removed_index, cid);
CREATE TABLE index_rows (type TEXT NOT NULL, key TEXT NOT NULL, version INTEGER NOT NULL,
  at_ms REAL NOT NULL, value BLOB NOT NULL, PRIMARY KEY (type, key)) WITHOUT ROWID, STRICT;
CREATE TABLE sessions (id TEXT PRIMARY KEY, node TEXT NOT NULL, opened_index INTEGER NOT NULL,
  last_index INTEGER NOT NULL, seq_max INTEGER NOT NULL, closed INTEGER NOT NULL)
  WITHOUT ROWID, STRICT;
CREATE INDEX sessions_by_use ON sessions (closed, last_index, id);
CREATE TABLE session_results (session TEXT NOT NULL, slot INTEGER NOT NULL, seq INTEGER NOT NULL,
  result BLOB NOT NULL, PRIMARY KEY (session, slot)) WITHOUT ROWID, STRICT;
CREATE TABLE idempotency (key TEXT PRIMARY KEY, request_hash TEXT NOT NULL,
  at_index INTEGER NOT NULL, result BLOB NOT NULL) WITHOUT ROWID, STRICT;
CREATE INDEX idempotency_by_index ON idempotency (at_index, key);
CREATE TABLE ballots (term INTEGER PRIMARY KEY, at_index INTEGER NOT NULL, at_ms REAL NOT NULL,
  ballot BLOB NOT NULL) STRICT;
CREATE TABLE takeovers (at_index INTEGER PRIMARY KEY, at_ms REAL NOT NULL, record BLOB NOT NULL)
  STRICT;
CREATE TABLE counters (name TEXT PRIMARY KEY, value INTEGER NOT NULL) WITHOUT ROWID, STRICT;
CREATE TABLE search_docs (doc INTEGER PRIMARY KEY, key TEXT NOT NULL UNIQUE) STRICT;
CREATE VIRTUAL TABLE search_text USING fts5 (name, type, text, labels, content='',
  contentless_delete=1, tokenize='unicode61 remove_diacritics 2');
`;

const operationTables = `
CREATE TABLE drains (peer TEXT PRIMARY KEY, at_index INTEGER NOT NULL, at_ms REAL NOT NULL,
  owner TEXT NOT NULL, reason TEXT NOT NULL) WITHOUT ROWID, STRICT;
CREATE TABLE pauses (scope TEXT PRIMARY KEY, at_index INTEGER NOT NULL, at_ms REAL NOT NULL,
  owner TEXT NOT NULL, reason TEXT NOT NULL, expires_at_ms REAL) WITHOUT ROWID, STRICT;
`;

const identityTables = `
CREATE TABLE tokens (id TEXT PRIMARY KEY, hash TEXT NOT NULL, grant_text TEXT NOT NULL,
  expires_at_ms REAL NOT NULL, made_index INTEGER NOT NULL, used_by TEXT, used_at_ms REAL)
  WITHOUT ROWID, STRICT;
CREATE INDEX tokens_by_index ON tokens (made_index, id);
CREATE TABLE revocations (peer TEXT PRIMARY KEY, name TEXT NOT NULL, floor INTEGER NOT NULL,
  reason TEXT NOT NULL, at_index INTEGER NOT NULL, at_ms REAL NOT NULL) WITHOUT ROWID, STRICT;
`;

const federationTables = `
CREATE TABLE federation (one INTEGER PRIMARY KEY CHECK (one = 1),
  secret TEXT NOT NULL, at_index INTEGER NOT NULL) STRICT;
CREATE TABLE federation_peers (node TEXT PRIMARY KEY, kind TEXT NOT NULL, peer_id TEXT NOT NULL,
  addresses TEXT NOT NULL, at_index INTEGER NOT NULL) WITHOUT ROWID, STRICT;
`;

const certificateTables = `
CREATE TABLE certificates (peer TEXT PRIMARY KEY, generation INTEGER NOT NULL,
  certificate TEXT NOT NULL, at_index INTEGER NOT NULL) WITHOUT ROWID, STRICT;
CREATE INDEX certificates_by_generation ON certificates (generation, peer);
`;

const networkKeyTables = `
CREATE TABLE network_keys (fingerprint TEXT PRIMARY KEY, key TEXT NOT NULL, cluster TEXT NOT NULL,
  state TEXT NOT NULL, at_index INTEGER NOT NULL, at_ms REAL NOT NULL, owner TEXT NOT NULL)
  WITHOUT ROWID, STRICT;
`;

const statementTables = `
CREATE TABLE statements (statement TEXT PRIMARY KEY, kind TEXT NOT NULL,
  at_index INTEGER NOT NULL, at_ms REAL NOT NULL) WITHOUT ROWID, STRICT;
CREATE INDEX statements_by_index ON statements (at_index, statement);
`;

/** Supports incremental scans for changed pins. */
const changeIndex = `
CREATE INDEX pins_by_change ON pins (max(version, allocation_version), cid);
`;

/**
 * The migrations, in order; a catalog of version n has run the first n. Add every schema change as
 * a new step at the end, and never edit a released one.
 */
const steps: readonly string[] = [
  firstTables,
  operationTables,
  identityTables,
  federationTables,
  certificateTables,
  networkKeyTables,
  statementTables,
  changeIndex,
];
export const schemaVersion = steps.length;

/** Runs the migrations that this database lacks. Refuses a database from a newer version. */
export function ensureSchema(db: DatabaseSync): void {
  const row = db.prepare('PRAGMA user_version').get() as { user_version: SqlValue };
  const found = Number(row.user_version);
  if (found === schemaVersion) return;
  if (found > schemaVersion)
    throw new AgentError(
      'damaged',
      `the catalog has schema ${found}; this program knows schema ${schemaVersion}`,
    );
  const missing = steps.slice(found).join('');
  db.exec(`BEGIN IMMEDIATE; ${missing} PRAGMA user_version = ${schemaVersion}; COMMIT`);
}
