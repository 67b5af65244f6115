/**
 * The interface of the catalog: the replicated state behind one SQLite connection. `apply` is
 * deterministic: the same entries give the same rows, results and digest on every node, because all
 * times and random values come in the entry. The catalog opens no files or threads; the store does
 * that and passes in the connection.
 */
import type { LogIndex } from '#base/brand.ts';
import type { Entry } from '#base/wire/cluster/entry.ts';
import type { RowName } from './index/index-changes.ts';
import type { RestoreFixup } from './restore-fixup.ts';

export interface AppliedResult {
  readonly index: LogIndex;
  /**
   * Encoded CommandResult (base/wire/cluster/command.ts); empty for `empty` and `config` entries.
   */
  readonly result: Uint8Array;
}

export interface Catalog {
  /**
   * Applies entries in order, all in one transaction with the applied index. Skips none, throws
   * on a gap.
   */
  apply(entries: readonly Entry[]): AppliedResult[];
  appliedIndex(): LogIndex;
  /**
   * The last entry applied through this object that was not only shared-index writes; 0 if none.
   */
  changedIndex(): LogIndex;
  /** Like `changedIndex`, for entries that concern more than pins, the index and elections. */
  controlIndex(): LogIndex;
  /** Like `changedIndex`, for entries other than those of edits. */
  nonEditIndex(): LogIndex;
  /** The searchable rows that have changed since the last call. */
  changedRows(): RowName[];
  /** Incremental digest over all rows, 64 hex digits: equal states have equal digests. */
  digest(): string;
  /** The whole state as chunks of at most 64 KiB, in a deterministic, engine-independent format. */
  dump(): Iterable<Uint8Array>;
  /**
   * Atomically replaces the whole state with a dump. Throws AgentError `damaged` if the dump is
   * corrupt or incomplete.
   */
  restore(chunks: Iterable<Uint8Array>): void;
  /**
   * Makes an older state safe to continue from (restore-fixup.ts). This bypasses the log, so use it
   * only on a state to which no other replica applies entries. Returns the number of pins whose
   * expiry was postponed.
   */
  revive(how: RestoreFixup): number;
}
