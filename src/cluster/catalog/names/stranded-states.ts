/**
 * A *stranded* state is a node's last state of a name whose successor (name-lineage.ts) no running
 * node had. The leader has pinned it, and `$bw/name-stranded/NAME/CID` is one hold on that pin. It
 * is no version, so `keep` does not release it. To older releases it is an ordinary pin.
 *
 * Each function that returns commands is for a batch, which fails if a row has changed.
 */
import type { DatabaseSync } from 'node:sqlite';
import type { CidText, LogIndex, Ms } from '#base/brand.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { reservedPrefix } from '#base/wire/reserved-keys.ts';
import { anyValue, defineRow } from '#base/wire/row.ts';
import { type IndexRecord, indexList, readRow } from '../index/query-index.ts';
import { type Holds, holdForStrandedState, release } from '../pins/holds.ts';
import type { PinPut } from '../pins/pin-request.ts';
import { derivedPut } from '../pins/pin-sizes.ts';
import { pageLimitMax } from '../query.ts';
import type { NameVersion } from './names.ts';

/** Further states stay on their leases. */
export const strandedMax = pageLimitMax;

export interface Stranding {
  /** The index of the state's lease. */
  readonly index: LogIndex;
  /** The version of its successor. */
  readonly lostVersion: LogIndex;
  /** False if it may belong to a removed name of the same text. */
  readonly isOwn: boolean;
}

interface Stored extends Stranding {
  /** Set once the name has released a move that followed it. No version shows its run any more. */
  readonly isCutOff?: true;
  /** These two are those of the row, until that is written again. */
  readonly version?: LogIndex;
  readonly atMs?: Ms;
}

export interface StrandedState extends Stored {
  readonly name: string;
  readonly cid: CidText;
  /** The entry that pinned it. No version of the name has this number. */
  readonly version: LogIndex;
  readonly atMs: Ms;
  readonly rowVersion: LogIndex;
}

type Key = Pick<StrandedState, 'name' | 'cid'>;

const strandedRows = defineRow(`${reservedPrefix}name-stranded/`, anyValue<Stored>());

const idOf = ({ name, cid }: Key): string => `${name}/${cid}`;

function stateOf({ key, value, version, updatedAtMs }: IndexRecord): StrandedState {
  const [name = '', cid = ''] = strandedRows.idOf(key).split('/');
  const stored = value as unknown as Stored;
  return { version, atMs: updatedAtMs, ...stored, name, cid, rowVersion: version };
}

/** The states of one name, or of all. The newest come first. */
export function strandedStatesOf(db: DatabaseSync, name?: string): StrandedState[] {
  const { index, key: prefix } = strandedRows.at(name === undefined ? '' : `${name}/`);
  const { entries } = indexList(db, { index, prefix, limit: strandedMax });
  return entries.map(stateOf).sort((a, b) => b.index - a.index);
}

export const hasStrandedRow = (db: DatabaseSync, key: Key): boolean =>
  readRow(db, strandedRows, idOf(key)) !== null;

/** `put` makes the pin if there is none. The content is never looked up on the IPFS network. */
export function pinStranded(
  { name, index, lostVersion, isOwn }: Stranding & { readonly name: string },
  holds: Holds,
  put: PinPut,
): SimpleCommand[] {
  const { cid } = holds;
  return [
    strandedRows.put(idOf({ name, cid }), { index, lostVersion, isOwn }, 0),
    ...holdForStrandedState(holds, put),
    derivedPut(cid),
  ];
}

/** The pin goes too, unless something else wants it. */
export const releaseStranded = (state: StrandedState, holds: Holds): SimpleCommand[] => [
  strandedRows.remove(idOf(state), state.rowVersion),
  ...release(holds, {}),
];

const isMoveAfter =
  ({ lostVersion }: Stranding) =>
  ({ edit, version }: NameVersion): boolean =>
    edit === undefined && version > lostVersion;

/**
 * Goes with the release of the versions `gone`. Without the move that has left a state, later edits
 * would pass for those of its own run.
 */
export function cutOff(
  states: readonly StrandedState[],
  gone: readonly NameVersion[],
): SimpleCommand[] {
  return states
    .filter((state) => !state.isCutOff && gone.some(isMoveAfter(state)))
    .map(({ name, cid, rowVersion, ...stored }) =>
      strandedRows.put(idOf({ name, cid }), { ...stored, isCutOff: true }, rowVersion),
    );
}

/** The last version of the state's own run, if one is left. `versions` are newest first. */
export function runEndOf(state: Stored, versions: readonly NameVersion[]): NameVersion | null {
  const end = versions[versions.findLastIndex(isMoveAfter(state)) + 1];
  return state.isCutOff || end === undefined || end.version < state.lostVersion ? null : end;
}

/** The versions that have restored this state, or a later state of the same run. */
export const restorationsOf = (
  state: StrandedState,
  versions: readonly NameVersion[],
): NameVersion[] =>
  versions
    .filter(isMoveAfter(state))
    .filter(
      ({ cid, restoresIndex: index = -1 }) =>
        cid === state.cid || (state.index < index && index < state.lostVersion),
    );
