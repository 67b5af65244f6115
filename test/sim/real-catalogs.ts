/**
 * Runs one or two real catalogs, on in-memory databases, over every committed entry of a history.
 * When the oracle knows a result, the simulation does not wait for them: they catch up later in a
 * few long batches and must then give the same results. Two catalogs use different batches and must
 * have equal digests. A snapshot that a node installs goes into the catalog that lags, which
 * continues from there.
 */
import { DatabaseSync } from 'node:sqlite';
import { assert, present } from '#base/assert.ts';
import type { LogIndex } from '#base/brand.ts';
import type { Entry } from '#base/wire/cluster/entry.ts';
import type { AppliedResult, Catalog } from '#cluster/catalog/api.ts';
import { openCatalog } from '#cluster/catalog/catalog.ts';
import {
  type OperationRecords,
  operationRecords,
} from '#cluster/catalog/fleet/query-operations.ts';
import { statement } from '#cluster/catalog/query.ts';
import { emptyDigest } from '#cluster/catalog/storage/digest.ts';
import type { Fail } from './failure.ts';
import type { Oracle } from './oracle.ts';

export interface Dump {
  readonly index: LogIndex;
  readonly chunks: readonly Uint8Array[];
  readonly bytes: number;
}

export interface RealCatalogs {
  /** Brings one to entry `index`, if none has been there. */
  reach(index: LogIndex): void;
  dump(index: LogIndex): Dump;
  install(dump: Dump): void;
  /** After entry `index` this history goes on from a state whose end is lost. */
  revive(index: LogIndex, endsPause: boolean): void;
  /** The version of a row after entry `index`; 0 when there was none. */
  versionAt(type: string, key: string, index: LogIndex): number;
  /** Brings all to the end of the history, where their rows must be those of the oracle. */
  settle(): void;
  close(): void;
}

export interface RealCatalogDeps {
  /** The committed entries, in order. */
  readonly history: readonly { readonly entry: Entry }[];
  readonly onAnswer: (answer: AppliedResult) => void;
  readonly oracle: Oracle;
  readonly fail: Fail;
  readonly replicas: number;
}

export interface Replica {
  readonly db: DatabaseSync;
  readonly catalog: Catalog;
  index: LogIndex;
}

/** No rollback journal: a failed apply ends the run anyway, and it costs a fifth of the time. */
function openNew(): Replica {
  const db = new DatabaseSync(':memory:');
  db.exec('PRAGMA journal_mode = OFF; PRAGMA locking_mode = EXCLUSIVE; PRAGMA temp_store = MEMORY');
  return { db, catalog: openCatalog(db), index: 0 };
}

/** Making the tables costs more than emptying them: what one seed leaves, another one takes. */
const idle: Replica[] = [];
const idleMax = 12;
let blankChunks: readonly Uint8Array[] | null = null;

/** The dump of a catalog that nothing was applied to. */
function blank(): readonly Uint8Array[] {
  if (blankChunks === null) {
    const { db, catalog } = openNew();
    blankChunks = [...catalog.dump()];
    db.close();
  }
  return blankChunks;
}

export function openEmpty(): Replica {
  const replica = idle.shift();
  if (replica === undefined) return openNew();
  replica.catalog.restore(blank());
  replica.index = 0;
  assert(replica.catalog.digest() === emptyDigest, 'a catalog that is used again is empty');
  return replica;
}

export function recycleReplica(replica: Replica): void {
  if (idle.length < idleMax) idle.push(replica);
  else replica.db.close();
}

function versionOf({ db }: Replica, type: string, key: string): number {
  const sql = 'SELECT version FROM index_rows WHERE type = ? AND key = ?';
  return Number(statement(db, sql).get(type, key)?.version ?? 0);
}

/** Describes how a catalog at the end of the history differs from the oracle, or is null. */
function difference(replica: Replica, oracle: Oracle): string | null {
  const { drains, pause } = operationRecords(replica.db, {}) as OperationRecords;
  const { drained, pausedUntilMs } = oracle.maintenance();
  const found = drains.map(({ peer }) => peer).join();
  if (found !== [...drained].sort().join()) return `drained: ${found}, not ${drained}`;
  const untilMs = pause === null ? null : (pause.expiresAtMs ?? Number.POSITIVE_INFINITY);
  if (untilMs !== pausedUntilMs) return `paused until ${untilMs}, not ${pausedUntilMs}`;
  for (const row of oracle.keys()) {
    const [type = '', key = ''] = row.split(/\/(.*)/s);
    const version = versionOf(replica, type, key);
    const wanted = oracle.versionAt(row, replica.index);
    if (version !== wanted) return `${row} is at version ${version}, not ${wanted}`;
  }
  return null;
}

export function createRealCatalogs(deps: RealCatalogDeps): RealCatalogs {
  const { history, onAnswer, oracle, fail } = deps;
  const replicas: Replica[] = [];
  const digests = new Map<LogIndex, string>();
  let revived: { readonly at: LogIndex; readonly endsPause: boolean } | null = null;

  function open(): Replica {
    const replica = openEmpty();
    replicas.push(replica);
    return replica;
  }

  function checkDigest({ catalog, index }: Replica): void {
    const digest = catalog.digest();
    const known = digests.get(index);
    if (known === undefined) digests.set(index, digest);
    else if (known !== digest) fail('digest', `after ${index}, two catalogs differ`);
  }

  function reviveOne({ catalog, index }: Replica): void {
    // No pin here has an end.
    if (index === revived?.at) catalog.revive({ endsAtMsMin: 0, endsPause: revived.endsPause });
  }

  function advance(replica: Replica, index: LogIndex): void {
    if (replica.index >= index) return;
    if (revived !== null && replica.index < revived.at && revived.at < index)
      advance(replica, revived.at);
    const due = history.slice(replica.index, index).map(({ entry }) => entry);
    const answers = replica.catalog.apply(due);
    replica.index = index;
    for (const answer of answers) onAnswer(answer);
    reviveOne(replica);
    checkDigest(replica);
  }

  /** A new replica if there may be another, otherwise the one that lags most. */
  function behind(): Replica {
    if (replicas.length < deps.replicas) return open();
    return replicas.reduce((last, one) => (one.index < last.index ? one : last));
  }

  /** A replica in the state after entry `index`. The nearest earlier one is advanced to it. */
  function at(index: LogIndex): Replica {
    let nearest: Replica | null = null;
    for (const replica of replicas)
      if (replica.index <= index && replica.index >= (nearest?.index ?? 0)) nearest = replica;
    if (nearest === null) {
      nearest = behind();
      if (nearest.index > 0) nearest.catalog.restore(blank());
      nearest.index = 0;
    }
    advance(nearest, index);
    return nearest;
  }

  return {
    reach: (index) => {
      at(index);
    },
    dump: (index) => {
      const chunks = [...at(index).catalog.dump()];
      return { index, chunks, bytes: chunks.reduce((sum, chunk) => sum + chunk.length, 0) };
    },
    install: ({ index, chunks }) => {
      const replica = behind();
      // The entries that the replica had yet to apply are still checked.
      if (replica.index > 0) advance(replica, index);
      replica.catalog.restore(chunks);
      replica.index = index;
      reviveOne(replica);
      checkDigest(replica);
    },
    revive: (index, endsPause) => {
      revived = { at: index, endsPause };
      digests.delete(index);
      for (const replica of replicas) reviveOne(replica);
    },
    versionAt: (type, key, index) => versionOf(at(index), type, key),
    settle: () => {
      const last = history.length;
      while (replicas.length < deps.replicas) open();
      if (replicas.every(({ index }) => index === last)) return;
      for (const replica of replicas) advance(replica, last);
      const complaint = difference(present(replicas[0], 'a catalog'), oracle);
      if (complaint !== null) fail('rows', complaint);
    },
    close: () => {
      for (const replica of replicas.splice(0)) recycleReplica(replica);
    },
  };
}
