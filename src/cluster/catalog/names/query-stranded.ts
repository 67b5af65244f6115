/** The stranded states (stranded-states.ts), and how each relates to its name now. */
import type { DatabaseSync } from 'node:sqlite';
import { z } from 'zod';
import { present } from '#base/assert.ts';
import { type Holds, holdsGet } from '../pins/holds.ts';
import { defineQuery } from '../query.ts';
import { lineageOf, originOf, type StateOrigin } from './name-lineage.ts';
import { type NameRecord, type NameVersion, namesGet } from './names.ts';
import { fenceOf } from './query-edits.ts';
import { headAt, type NameHead } from './query-name-heads.ts';
import {
  restorationsOf,
  runEndOf,
  type StrandedState,
  strandedStatesOf,
} from './stranded-states.ts';

export interface StrandedPin {
  readonly state: StrandedState;
  /** It has no pin if the user has discarded it. */
  readonly holds: Holds;
  readonly origin: StateOrigin;
  /** Whether the name has moved to it, and so keeps it as a version. */
  readonly isRestored: boolean;
  /** The last version of its own run; null if the name has released that. */
  readonly runEnd: NameHead | null;
  /** The later states of its run that are versions, `runEnd` among them. */
  readonly successors: readonly NameHead[];
}

/** A name that release 0.6 has recreated can't tell its own states from its predecessor's. */
function originIn(db: DatabaseSync, record: NameRecord, state: StrandedState): StateOrigin {
  const origin = originOf(lineageOf(record, fenceOf(db).leases), state.lostVersion);
  return origin === 'own' && !state.isOwn ? 'unknown' : origin;
}

function pinOf(db: DatabaseSync, state: StrandedState): StrandedPin {
  const { name, cid } = state;
  const holds = present(holdsGet(db, { cids: [cid] })[0], 'the holds of one CID');
  const record = namesGet(db, { name });
  const origin = record === null ? 'removed' : originIn(db, record, state);
  if (record === null || origin === 'removed')
    return { state, holds, origin, isRestored: false, runEnd: null, successors: [] };
  const headOf = (version: NameVersion | null): NameHead | null =>
    version && headAt(db, record, version === record.versions[0] ? undefined : version);
  const restorations = restorationsOf(state, record.versions);
  const isRestored = restorations.some((one) => one.cid === cid);
  const runEnd = headOf(runEndOf(state, record.versions));
  const restored = restorations.map((one) => headAt(db, record, one));
  const successors = [runEnd, ...restored].filter((head) => head !== null);
  return { state, holds, origin, isRestored, runEnd, successors };
}

/** The stranded states of one name, or of all names. The newest come first. */
export const namesStranded = defineQuery(
  z.object({ name: z.string().optional() }),
  (db, { name }): StrandedPin[] => strandedStatesOf(db, name).map((state) => pinOf(db, state)),
);
