/** The newest states of names, for the leader's questions about their copies. */
import type { DatabaseSync } from 'node:sqlite';
import { z } from 'zod';
import { belongsToHolders, holdsGet } from '../pins/holds.ts';
import { type PinRecord, pinsGet } from '../pins/query-pins.ts';
import { defineQuery } from '../query.ts';
import {
  lineageOf,
  type NameState,
  originOf,
  type StateOrigin,
  successorOf,
} from './name-lineage.ts';
import { allNames, type NameRecord, type NameVersion, namesGet, namesMax } from './names.ts';
import { fenceOf } from './query-edits.ts';
import { hasStrandedRow } from './stranded-states.ts';

export interface NameHead {
  readonly name: string;
  /** The pin of the current state. */
  readonly pin: PinRecord;
  /** The current state, and then those that edits have passed and that only this name holds. */
  readonly states: readonly [NameState, ...NameState[]];
  /** Whether an edit made the current state. */
  readonly isEdited: boolean;
  /** Set if a move has left this version, which then stands in for the current one. */
  readonly isLeft?: true;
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

/** The head of the name, or with `left` that earlier version in its place. */
export function headAt(db: DatabaseSync, record: NameRecord, left?: NameVersion): NameHead | null {
  if (left === undefined) return headOf(db, record);
  const head = headOf(db, { ...record, versions: [left] });
  return head && { ...head, isLeft: true };
}

const names = z.array(z.string()).max(namesMax);

/** Leaves out the names that do not exist. */
export const namesHeads = defineQuery(z.object({ names }), (db, args): NameHead[] =>
  args.names.flatMap((name) => {
    const record = namesGet(db, { name });
    return (record && headOf(db, record)) ?? [];
  }),
);

/** How a state that a node keeps relates to its name (name-lineage.ts). */
export interface Succession {
  /** The state's successor. */
  readonly head: NameHead;
  readonly origin: StateOrigin;
  /** Whether the state itself has a pin. */
  readonly isPinned: boolean;
  /** Whether it is held as a stranded state, which outlasts the name's versions. */
  readonly isStranded: boolean;
}

const keptState = z.object({ name: z.string(), cid: z.string().optional(), index: z.int() });

function successionOf(db: DatabaseSync, state: z.infer<typeof keptState>): Succession | null {
  const { name, cid, index } = state;
  const record = namesGet(db, { name });
  if (record === null) return null;
  const lineage = lineageOf(record, fenceOf(db).leases);
  const successor = successorOf(lineage, state);
  const left = record.versions.find(({ version }) => version === successor?.version);
  const head = headAt(db, record, left);
  const isPinned = cid !== undefined && pinsGet(db, { cid }) !== null;
  const isStranded = cid !== undefined && hasStrandedRow(db, { name, cid });
  const isVersion = record.versions.some((one) => one.cid === cid);
  const origin = isVersion ? 'own' : originOf(lineage, index);
  return head && { head, origin, isPinned, isStranded };
}

/** Has the order of the question, and null for a name that does not exist. */
export const namesSuccessions = defineQuery(
  z.object({ states: z.array(keptState).max(namesMax) }),
  (db, { states }): (Succession | null)[] => states.map((state) => successionOf(db, state)),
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
