/**
 * The interface of the store. The log and the hard state are files in our own format. The catalog
 * is a SQLite file with one writer thread and several reader threads.
 */

import type { CidText, LogIndex } from '#base/brand.ts';
import type { Entry } from '#base/wire/cluster/entry.ts';
import type { AppliedResult } from '../catalog/api.ts';
import type { RowName } from '../catalog/index/index-changes.ts';
import type { QueryArgs, QueryName, QueryResult } from '../catalog/queries.ts';
import type { RestoreFixup } from '../catalog/restore-fixup.ts';
import type { PersistJob, Restored, SnapshotMeta } from '../consensus/api.ts';
import type { SnapshotStats } from './snapshot-file.ts';

/** What opening the log found. Every irregularity is reported. */
export interface OpenReport {
  /** Bytes and entries of the last batch that were torn and cut away. */
  readonly tornBytes: number;
  readonly tornEntries: number;
  /** True if one copy of the hard state was repaired from the other. */
  readonly hardStateMended: boolean;
  readonly notes: readonly string[];
  /** The notes that report a missing or corrupt file, which may mean a failing disk. */
  readonly damage: readonly string[];
}

export interface LogStore {
  readonly report: OpenReport;
  /** Hard state, snapshot position and entries as found at open. */
  readonly restored: Omit<Restored, 'appliedIndex'>;
  /** Does the jobs in order with one fdatasync for all; resolves when everything is durable. */
  persist(jobs: readonly PersistJob[]): Promise<void>;
  /**
   * Forgets whole segments up to `meta.index`; the position is durable before anything is
   * deleted.
   */
  compact(meta: SnapshotMeta): Promise<void>;
  /** Index of the snapshot or catalog state that the log starts after; 0: it starts at entry 1. */
  startIndex(): LogIndex;
  /** Last index that is durable here. */
  lastIndex(): LogIndex;
  /**
   * The path of the active segment if it was removed or replaced, otherwise null. The contents of
   * such a file are lost when this process exits.
   */
  lost(): Promise<string | null>;
  /** Mean and maximum duration of recent fsyncs, ms, and what waits now. */
  stats(): {
    fsyncMsMean: number;
    fsyncMsMax: number;
    waiting: number;
    segments: number;
    bytes: number;
  };
  close(): Promise<void>;
}

/** Runs a query on the local catalog. */
export type CatalogQuery = <Name extends QueryName>(
  name: Name,
  args: QueryArgs<Name>,
) => Promise<QueryResult<Name>>;

/** A result and the last entry that it reflects. */
export interface IndexedResult<Name extends QueryName> {
  readonly value: QueryResult<Name>;
  readonly appliedIndex: LogIndex;
}

/** Like `CatalogQuery`, for callers that need the applied index too. */
export type IndexedQuery = <Name extends QueryName>(
  name: Name,
  args: QueryArgs<Name>,
) => Promise<IndexedResult<Name>>;

export interface SnapshotOptions {
  /** Set if no log is written meanwhile. */
  readonly alone?: boolean;
  readonly withPins?: boolean;
}

export interface CatalogSnapshot extends SnapshotStats {
  /** With `withPins`, those of this very state; else empty. */
  readonly pins: readonly CidText[];
}

export interface CatalogStore {
  appliedIndex(): LogIndex;
  /** The last entry applied since the start that was not only shared-index writes. */
  changedIndex(): LogIndex;
  /** The same for entries that concern more than pins, the shared index and elections. */
  controlIndex(): LogIndex;
  /** The same for entries other than those of edits. */
  nonEditIndex(): LogIndex;
  /** No applied entry after this one has changed an API token. */
  tokensIndex(): LogIndex;
  /** One call at a time. The writer commits within 100 ms, and before any read. */
  apply(entries: readonly Entry[]): Promise<AppliedResult[]>;
  /** A named query (cluster/catalog/queries.ts) on a reader thread. */
  readonly query: IndexedQuery;
  /**
   * The database file, once it holds all applied entries. Others may open it to read. An
   * installation replaces it.
   */
  readablePath(): Promise<string>;
  /** Reports that applied entries could not be committed. All later calls fail, also reads. */
  onFailed(listener: (error: unknown) => void): void;
  /** Names the searchable rows that each apply has changed; null after an installation. */
  onRowsChanged(listener: (rows: readonly RowName[] | null) => void): void;
  /** See `Catalog.revive`. Returns the number of pins whose expiry was postponed. */
  revive(how: RestoreFixup): Promise<number>;
  digest(): Promise<string>;
  /** Makes everything applied so far durable (fsync); returns that index. */
  checkpoint(): Promise<LogIndex>;
  /** Reads every row on a reader thread; rejects with `damaged` if one isn't what was written. */
  verify(): Promise<void>;
  /**
   * Writes a consistent snapshot file (chunks + SHA-256) and returns its path and statistics.
   * Rejects with `disk-full`, leaving no file, if the log might otherwise run out of space.
   */
  snapshot(how?: SnapshotOptions): Promise<CatalogSnapshot>;
  /** Replaces the catalog by a snapshot file that was verified; durable when it resolves. */
  install(path: string): Promise<LogIndex>;
  close(): Promise<void>;
}
