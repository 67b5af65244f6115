/**
 * Tracks copies from local adds whose pins are not in this node's catalog yet. The same content may
 * have been removed earlier, and that tombstone must not delete the new copy, which may be the only
 * one. So a removal counts only if it is known to be later than the add. If the add's outcome is
 * unknown, no removal counts until the pin has been seen.
 */
import type { CidText, LogIndex } from '../base/brand.ts';

/** Beyond this limit no removal counts until the next start, which only costs disk space. */
const copiesMax = 10_000;

export interface AddedCopies {
  /** The blocks are here; the entry with the pin is about to be proposed. */
  begin(cid: CidText, appliedIndex: LogIndex): AddedCopy;
  /** The entry with the pin was committed at this index. */
  committed(cid: CidText, index: LogIndex): void;
  /** The entry was refused at this index, and nothing but this add wanted the copy. */
  refused(cid: CidText, copy: AddedCopy, index: LogIndex): void;
  /** Whether the copy exists only for a pin that was refused at or before this index. */
  isRefused(cid: CidText, appliedIndex: LogIndex): boolean;
  /** This node's catalog has the pin in this version. */
  seen(cid: CidText, version: LogIndex): void;
  /** Whether a removal committed at this index can be about the copy that is here now. */
  removedSince(cid: CidText, removedIndex: LogIndex): boolean;
  forget(cid: CidText): void;
}

export interface AddedCopy {
  /** The pin's entry has a higher index than this. */
  readonly above: LogIndex;
  /** The index of the pin's entry; null if it is not known to be committed. */
  readonly at: LogIndex | null;
  /**
   * The index of the newest committed pin. A repeated request returns the index of its first try.
   */
  readonly newest: LogIndex;
  readonly refusedAt?: LogIndex;
  /** When this add began, the copy existed only for a refused pin. */
  readonly wasRefused: boolean;
}

export function createAddedCopies(): AddedCopies {
  const copies = new Map<CidText, AddedCopy>();
  let overflown = false;
  return {
    begin: (cid, appliedIndex) => {
      overflown ||= copies.size >= copiesMax;
      const before = copies.get(cid);
      const wasRefused = before?.refusedAt !== undefined;
      const copy = { above: appliedIndex, at: null, newest: before?.newest ?? 0, wasRefused };
      if (!overflown) copies.set(cid, copy);
      return copy;
    },
    refused: (cid, copy, index) => {
      // Another add of the same content may have begun since, and rely on it.
      if (copies.get(cid) === copy) copies.set(cid, { ...copy, refusedAt: index });
    },
    isRefused: (cid, appliedIndex) => (copies.get(cid)?.refusedAt ?? Infinity) <= appliedIndex,
    committed: (cid, index) => {
      const added = copies.get(cid);
      if (added === undefined) return;
      const newest = Math.max(index, added.newest);
      copies.set(cid, { above: newest - 1, at: newest, newest, wasRefused: false });
    },
    seen: (cid, version) => {
      const added = copies.get(cid);
      if (added !== undefined && version > added.above) copies.delete(cid);
    },
    removedSince: (cid, removedIndex) => {
      const added = copies.get(cid);
      const since = added === undefined || (added.at !== null && removedIndex > added.at);
      return since && !overflown;
    },
    forget: (cid) => void copies.delete(cid),
  };
}
