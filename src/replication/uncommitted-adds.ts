/**
 * Copies that adds made here and whose pins this node's catalog doesn't show yet. The same content
 * may have been removed before: that removal's tombstone is about an older copy and must not take
 * this one, which may be the only one. So a removal counts only if it is known to be later than the
 * add; where nobody knows whether the pin was committed, none is, until the pin has been seen.
 */
import type { CidText, LogIndex } from '../base/brand.ts';

/** Beyond it no removal counts until the next start: that costs space and nothing else. */
const copiesMax = 10_000;

export interface AddedCopies {
  /** The blocks are here; the entry with the pin is about to be proposed. */
  begin(cid: CidText, appliedIndex: LogIndex): AddedCopy;
  /** The entry with the pin was committed at this index. */
  committed(cid: CidText, index: LogIndex): void;
  /** The entry was refused at this index, and nothing but this add wanted the copy. */
  refused(cid: CidText, copy: AddedCopy, index: LogIndex): void;
  /** Whether the copy is here for a pin only that was refused up to this index. */
  isRefused(cid: CidText, appliedIndex: LogIndex): boolean;
  /** This node's catalog has the pin in this version. */
  seen(cid: CidText, version: LogIndex): void;
  /** Whether a removal committed at this index can be about the copy that is here now. */
  removedSince(cid: CidText, removedIndex: LogIndex): boolean;
  forget(cid: CidText): void;
}

export interface AddedCopy {
  /** The pin's entry is above it. */
  readonly above: LogIndex;
  /** null: nobody knows whether it was committed. */
  readonly at: LogIndex | null;
  /** The newest pin that was committed: a repeated request answers with the index of its first. */
  readonly newest: LogIndex;
  readonly refusedAt?: LogIndex;
  /** It was here for a refused pin only when this add began. */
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
