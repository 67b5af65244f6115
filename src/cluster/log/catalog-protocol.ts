/**
 * The messages between the main thread and the catalog's threads. Entries and results each cross as
 * one block of bytes, because thousands of small objects cost more to clone than to apply.
 */

import { assert } from '#base/assert.ts';
import type { LogIndex } from '#base/brand.ts';
import { type SerializedError, serializeError } from '#base/system/call-protocol.ts';
import { sqliteFault } from '#base/system/sqlite.ts';
import type { Entry } from '#base/wire/cluster/entry.ts';
import { packEntries } from '#base/wire/cluster/entry-block.ts';
import type { AppliedResult } from '../catalog/api.ts';
import type { RowName } from '../catalog/index/index-changes.ts';
import type { QueryName, QueryRequest } from '../catalog/queries.ts';
import type { RestoreFixup } from '../catalog/restore-fixup.ts';
import type { CatalogSnapshot, IndexedResult, SnapshotOptions } from './api.ts';

export interface WorkerInput {
  readonly role: 'writer' | 'reader';
}

/** What a catalog thread serves. It runs one call at a time, in order. */
export interface CatalogFunctions {
  /** Closes the open database, if any, and opens this one. Returns its applied index. */
  open(path: string): LogIndex;
  /** Applies a block of the entries that follow `previousIndex`. See catalog-commits.ts. */
  apply(block: Uint8Array, previousIndex: LogIndex, mayStayOpen: boolean): Applied;
  /** Commits the open transaction, as every call that reads the open database does first. */
  commit(): void;
  revive(how: RestoreFixup): number;
  digest(): string;
  checkpoint(): LogIndex;
  /** Reads every row and compares: `damaged` unless all is as it was written. */
  verify(): void;
  /** Builds a new database file from a snapshot file; the open one is not touched. */
  restore(snapshot: string, path: string): LogIndex;
  query(request: QueryRequest): IndexedResult<QueryName>;
  snapshot(dir: string, how: SnapshotOptions): CatalogSnapshot;
  close(): void;
}

export interface Applied {
  /** See `packResults`. */
  readonly results: Uint8Array;
  readonly changedIndex: LogIndex;
  readonly controlIndex: LogIndex;
  readonly nonEditIndex: LogIndex;
  readonly changedRows: readonly RowName[];
  /** Whether the transaction is still open. */
  readonly isOpen: boolean;
}

/** Gives SQLite's errors for a full disk, damage and failed I/O their own codes. */
export function catalogErrorOf(thrown: unknown): SerializedError {
  const error = serializeError(thrown);
  const fault = sqliteFault(thrown);
  if (fault === 'full') return { ...error, code: 'disk-full' };
  if (fault === 'corrupt') return { ...error, code: 'damaged' };
  return fault === 'io' || fault === 'unreadable' ? { ...error, system: 'EIO' } : error;
}

/** Packs a run of entries; their indexes must be consecutive. */
export function packRun(entries: readonly Entry[]): { block: Uint8Array; previousIndex: LogIndex } {
  const previousIndex = (entries[0]?.index ?? 1) - 1;
  entries.forEach((entry, i) => {
    assert(entry.index === previousIndex + 1 + i, `entry ${entry.index} at place ${i} of a run`);
  });
  return { previousIndex, block: packEntries(entries) };
}

export function packResults(results: readonly AppliedResult[]): Uint8Array {
  const bytes = results.reduce((sum, { result }) => sum + 4 + result.length, 0);
  const out = Buffer.alloc(bytes);
  let at = 0;
  for (const { result } of results) {
    out.writeUInt32LE(result.length, at);
    out.set(result, at + 4);
    at += 4 + result.length;
  }
  return out;
}

export function unpackResults(packed: Uint8Array, firstIndex: LogIndex): AppliedResult[] {
  const bytes = Buffer.from(packed.buffer, packed.byteOffset, packed.byteLength);
  const results: AppliedResult[] = [];
  for (let at = 0; at < bytes.length;) {
    const length = bytes.readUInt32LE(at);
    const result = bytes.subarray(at + 4, at + 4 + length);
    results.push({ index: firstIndex + results.length, result });
    at += 4 + length;
  }
  return results;
}
