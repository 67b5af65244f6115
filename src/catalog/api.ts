/**
 * The replicated state behind one SQLite connection. `apply` is deterministic: the same entries
 * give
 * the same rows, results and digest on every node. Everything time-like or random comes in the
 * entry.
 * The catalog never opens files or threads; the store does and hands the connection in.
 */
import type { LogIndex } from '../base/brand.ts';
import type { Entry } from '../wire/entry.ts';
import type { RestoreFixup } from './restore-fixup.ts';

export interface AppliedResult {
  readonly index: LogIndex;
  /** Encoded CommandResult (wire/command.ts); empty for `empty` and `config` entries. */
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
   * The last entry applied through this object that was more than writes to the shared index; 0:
   * none was.
   */
  changedIndex(): LogIndex;
  /** Incremental digest over all rows, 64 hex digits: equal states have equal digests. */
  digest(): string;
  /**
   * The whole state as chunks of at most 64 KiB, in one deterministic order; engine-
   * independent.
   */
  dump(): Iterable<Uint8Array>;
  /**
   * Replaces the whole state by a dump; atomic; throws AgentError `damaged` if the dump is not
   * whole.
   */
  restore(chunks: Iterable<Uint8Array>): void;
  /**
   * Makes an older state one to go on from (revival.ts), not by an entry: only for a state that no
   * other replica applies entries to. Answers how many pins end later by it.
   */
  revive(how: RestoreFixup): number;
}
