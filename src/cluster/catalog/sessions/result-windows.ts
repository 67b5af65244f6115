/**
 * Caches the stored results of active sessions. Each session has a window of K slots, which is read
 * once from its table. Changed slots are written back once, before each commit. The number of
 * cached windows is bounded, and eviction never affects a command's result. A stored result begins
 * with the four-byte `mark` of its command.
 */
import type { SessionId } from '#base/brand.ts';
import type { RowHash } from '../storage/digest.ts';
import type { SessionResultRow } from '../storage/schema.ts';
import type { Table } from '../storage/table.ts';

/** Windows that stay in memory after a commit, the last used ones. */
const windowsMax = 16;

/** Identifies a command. The checksum `mark` distinguishes two commands with the same sequence. */
export interface Numbered {
  readonly session: SessionId;
  readonly seq: number;
  readonly mark: number;
}

const markBytes = 4;

function marked(mark: number, result: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(markBytes + result.length);
  new DataView(bytes.buffer).setUint32(0, mark);
  bytes.set(result, markBytes);
  return bytes;
}

interface Slot {
  row: SessionResultRow;
  /** What the digest holds for this slot; null: the table has no row for it. */
  stored: RowHash | null;
  dirty: boolean;
}

interface Window {
  readonly slots: Map<number, Slot>;
  readonly dirty: Slot[];
}

export interface ResultWindows {
  /** What was kept for exactly this sequence, whichever command it was; or null. */
  find(session: SessionId, seq: number): { mark: number; result: Uint8Array } | null;
  keep(command: Numbered, result: Uint8Array): void;
  /** Removes every row of a session. */
  remove(session: SessionId): void;
  flush(): void;
  /** Forgets what is only in memory. */
  reset(): void;
}

export function createResultWindows(results: Table<SessionResultRow>, size: number): ResultWindows {
  const windows = new Map<SessionId, Window>();
  const resultsOf = results.select('WHERE session = ? ORDER BY slot');

  function open(session: SessionId): Window {
    const known = windows.get(session);
    if (known !== undefined) {
      if (known.dirty.length === 0) {
        windows.delete(session);
        windows.set(session, known);
      }
      return known;
    }
    const slots = new Map<number, Slot>();
    for (const found of resultsOf.all(session)) {
      const row = found as SessionResultRow;
      slots.set(row.slot, { row, stored: results.hashOf(row), dirty: false });
    }
    const window = { slots, dirty: [] };
    windows.set(session, window);
    return window;
  }

  function flushWindow({ dirty }: Window): void {
    for (const slot of dirty) {
      slot.stored = results.replace(slot.row, slot.stored);
      slot.dirty = false;
    }
    dirty.length = 0;
  }

  function flush(): void {
    const excess = windows.size - windowsMax;
    let seen = 0;
    for (const [session, window] of windows) {
      flushWindow(window);
      // The map is in the order of use.
      if (seen < excess) windows.delete(session);
      seen += 1;
    }
  }

  return {
    find: (session, seq) => {
      const row = open(session).slots.get(seq % size)?.row;
      if (row?.seq !== seq) return null;
      const { buffer, byteOffset } = row.result;
      const mark = new DataView(buffer, byteOffset).getUint32(0);
      return { mark, result: row.result.subarray(markBytes) };
    },
    keep: ({ session, seq, mark }, result) => {
      const window = open(session);
      const slot = seq % size;
      const row = { session, slot, seq, result: marked(mark, result) };
      const known = window.slots.get(slot);
      if (known === undefined) {
        const made = { row, stored: null, dirty: true };
        window.slots.set(slot, made);
        window.dirty.push(made);
        return;
      }
      known.row = row;
      if (known.dirty) return;
      known.dirty = true;
      window.dirty.push(known);
    },
    remove: (session) => {
      const window = open(session);
      flushWindow(window);
      for (const { row } of window.slots.values()) results.remove(row);
      windows.delete(session);
    },
    flush,
    reset: () => windows.clear(),
  };
}
