/**
 * An incremental digest of a set of rows: the sum of each row's SHA-256, in eight 32-bit lanes. The
 * order of changes does not matter, so equal states have equal digests, and changing a row costs
 * two hashes. Primary keys ensure that no row is in the set twice. The digest detects divergence
 * between honest replicas; it does not resist forgery.
 */
import { hash } from 'node:crypto';
import { assert } from '#base/assert.ts';

export type SqlValue = string | number | null | Uint8Array;

const lanes = 8;

/** Unambiguous text of a row: every value carries its type, and every variable one its length. */
export function rowText(table: string, values: readonly SqlValue[]): string {
  let text = `${table}|`;
  for (const value of values) {
    if (value === null) text += 'n;';
    else if (typeof value === 'number') text += `i${value};`;
    else if (typeof value === 'string') text += `s${value.length}:${value};`;
    else text += `b${value.length}:${latin1(value)};`;
  }
  return text;
}

function latin1(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('latin1');
}

/** The SHA-256 of one row as a binary string, which costs half as much as a buffer. */
export type RowHash = string;

function laneOf(row: RowHash, lane: number): number {
  const at = lane * 4;
  return (
    (row.charCodeAt(at) << 24) |
    (row.charCodeAt(at + 1) << 16) |
    (row.charCodeAt(at + 2) << 8) |
    row.charCodeAt(at + 3)
  );
}

export interface SetDigest {
  hashOf(table: string, values: readonly SqlValue[]): RowHash;
  add(row: RowHash): void;
  remove(row: RowHash): void;
  /** 64 lower-case hex digits. */
  text(): string;
  load(text: string): void;
}

export const emptyDigest = '0'.repeat(64);

export function createSetDigest(): SetDigest {
  const sum = new Uint32Array(lanes);
  const bytes = Buffer.alloc(lanes * 4);
  return {
    hashOf: (table, values) => hash('sha256', rowText(table, values), 'binary'),
    add: (row) => {
      for (let i = 0; i < lanes; i++) sum[i] = (sum[i] ?? 0) + laneOf(row, i);
    },
    remove: (row) => {
      for (let i = 0; i < lanes; i++) sum[i] = (sum[i] ?? 0) - laneOf(row, i);
    },
    text: () => {
      for (let i = 0; i < lanes; i++) bytes.writeUInt32BE(sum[i] ?? 0, i * 4);
      return bytes.toString('hex');
    },
    load: (text) => {
      assert(/^[0-9a-f]{64}$/.test(text), 'a stored catalog digest is 64 hex digits');
      for (let i = 0; i < lanes; i++) sum[i] = Number.parseInt(text.slice(i * 8, i * 8 + 8), 16);
    },
  };
}
