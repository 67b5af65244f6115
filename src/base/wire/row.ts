/**
 * Defines a kind of record that the agents keep in reserved rows of the shared index: where its
 * rows are, the commands that write them, and how one is read.
 */
import { z } from 'zod';
import type { LogIndex } from '../brand.ts';
import type { SimpleCommand } from './cluster/command.ts';
import { hot } from './encoding/hot-schema.ts';
import type { IndexType } from './fields.ts';

/** A row as the catalog's queries return it. */
interface Entry {
  readonly key: string;
  readonly value: unknown;
  readonly version: LogIndex;
}

export interface Row<Value> {
  /** The key without the prefix. */
  readonly id: string;
  readonly value: Value;
  readonly version: LogIndex;
}

export interface RowKind<Value> {
  /** The arguments of `index.list`, apart from the paging. */
  readonly range: { readonly index: IndexType; readonly prefix: string };
  /** The arguments of `index.get`. A kind that has only one row uses the empty id. */
  at(id?: string): { readonly index: IndexType; readonly key: string };
  idOf(key: string): string;
  /** With a version, the command is refused unless the row has it. 0 stands for no row. */
  put(id: string, value: Value, expectedVersion?: LogIndex | null): SimpleCommand;
  remove(id: string, expectedVersion?: LogIndex | null): SimpleCommand;
  /** `put`, or `remove` if the value is null. */
  write(id: string, value: Value | null, expectedVersion?: LogIndex | null): SimpleCommand;
  /** Returns null for a missing row, and for one whose value does not fit the schema. */
  read(entry: Entry | null | undefined): Row<Value> | null;
}

/** The schema of rows that must never count as missing, as those that prevent a deletion. */
export const anyValue = <Value extends object>(): z.ZodType<Value> => z.custom<Value>();

/** The schema only checks. `read` returns the stored value, with any fields of later releases. */
export function defineRow<Value extends object>(
  prefix: string,
  schema: z.ZodType<Value>,
  index: IndexType = 'content_metadata',
): RowKind<Value> {
  const at = (id = '') => ({ index, key: prefix + id });
  const kind: RowKind<Value> = {
    range: { index, prefix },
    at,
    idOf: (key) => key.slice(prefix.length),
    put: (id, value, expectedVersion = null) =>
      ({ type: 'index.put', ...at(id), value: { ...value }, expectedVersion }) as SimpleCommand,
    remove: (id, expectedVersion = null) => ({ type: 'index.rm', ...at(id), expectedVersion }),
    write: (id, value, expectedVersion) =>
      value === null ? kind.remove(id, expectedVersion) : kind.put(id, value, expectedVersion),
    read(entry) {
      if (!entry || !hot(schema).safeParse(entry.value).success) return null;
      const { key, value, version } = entry;
      return { id: kind.idOf(key), value: value as Value, version };
    },
  };
  return kind;
}
