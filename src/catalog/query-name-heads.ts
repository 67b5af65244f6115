/** The newest states of names, for the leader's questions about their copies. */
import type { DatabaseSync } from 'node:sqlite';
import { z } from 'zod';
import { belongsToHolders, holdsGet } from './holds.ts';
import { allNames, type NameRecord, type NameVersion, namesGet, namesMax } from './names.ts';
import { defineQuery } from './query.ts';
import { type PinRecord, pinsGet } from './query-pins.ts';

export type NameState = Pick<NameVersion, 'cid' | 'version'>;

export interface NameHead {
  readonly name: string;
  /** The pin of the current state. */
  readonly pin: PinRecord;
  /** The current state, and then those that edits have passed and that only this name holds. */
  readonly states: readonly [NameState, ...NameState[]];
  /** Whether an edit made the current state. */
  readonly isEdited: boolean;
}

const stateOf = ({ cid, version }: NameVersion): NameState => ({ cid, version });

function headOf(db: DatabaseSync, { name, versions }: NameRecord): NameHead | null {
  const [current] = versions;
  const pin = pinsGet(db, { cid: current.cid });
  const isOnlyPassed = ({ cid }: NameVersion): boolean =>
    versions.every((one) => one.cid !== cid || one.edit === 'passed') &&
    holdsGet(db, { cids: [cid] }).every((holds) => holds.count === 1 && belongsToHolders(holds));
  const states = [stateOf(current), ...versions.filter(isOnlyPassed).map(stateOf)] as const;
  return pin && { name, pin, states, isEdited: current.edit !== undefined };
}

const names = z.array(z.string()).max(namesMax);

/** Leaves out the names that do not exist. */
export const namesHeads = defineQuery(z.object({ names }), (db, args): NameHead[] =>
  args.names.flatMap((name) => {
    const record = namesGet(db, { name });
    return (record && headOf(db, record)) ?? [];
  }),
);

/** The names that have moved after an entry or were edited after a time, and those of `also`. */
export const namesBusy = defineQuery(
  z.object({ afterIndex: z.int(), afterMs: z.number(), also: names }),
  (db, { afterIndex, afterMs, also }): NameHead[] =>
    [...allNames(db)].flatMap((record) => {
      const [{ version, atMs, edit }] = record.versions;
      const isBusy = version > afterIndex || (edit !== undefined && atMs > afterMs);
      return isBusy || also.includes(record.name) ? (headOf(db, record) ?? []) : [];
    }),
);
