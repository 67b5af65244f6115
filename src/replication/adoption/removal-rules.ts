/**
 * Decides what happens to our pin when ipfs-cluster no longer lists it. Absence proves nothing: a
 * service does not sync its pinset, so a killed one forgets pins, and a lagging one has not heard
 * of them. The evidence of an unpin is that one process listed the pin's latest entry, and later
 * did not. A service forgets unpins too, so the row of a removed pin tells which of its entries are
 * void. The functions are pure.
 */
import { present } from '#base/assert.ts';
import type { CidText, LogIndex, Ms } from '#base/brand.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import type { RecordedPin } from '#base/wire/fleet/federation-message.ts';
import {
  type ClusterPinRow,
  type HeldReason,
  type SharedPin,
  writeRow,
} from '#cluster/catalog/fleet/cluster-pins.ts';
import { givenLabel } from '#cluster/catalog/pins/given-cid.ts';
import { isOurs, markName } from '#daemons/cluster/rest.ts';
import { type TheirPin, writtenAtMsOf } from './their-pins.ts';

/** How far the clock of an ipfs-cluster peer may differ from the leader's. */
const clockErrorMs: Ms = 10_000;

/** Marks a user's entry that the mirror writes again. */
export const rewrittenMark = (nowMs: Ms): string => `rewritten-${Math.floor(nowMs / 1000)}`;

/**
 * Whether the entry is the mirror's write, and so no user's wish. The row may not show that write,
 * if the leader died just after it. A user's later pin with equal options keeps the mark, but has a
 * later time.
 */
export function isMirrorsWrite(entry: TheirPin): boolean {
  const seconds = /^rewritten-(\d+)$/.exec(entry.metadata?.[markName] ?? '')?.[1];
  if (seconds === undefined) return isOurs(entry);
  return writtenAtMsOf(entry) <= Number(seconds) * 1000 + clockErrorMs;
}

/** Whether the pin was made after the row, so that the row speaks of an earlier one. */
export const isNewer = ({ pin, rowVersion }: SharedPin): boolean =>
  pin !== null && pin.createdIndex > rowVersion;

/** The version of our pin for which the row's entry was written; 0 without a row. */
export const entryVersionOf = ({ row, rowVersion }: SharedPin): LogIndex =>
  row?.pinVersion ?? rowVersion;

/** False if the pin was made or changed here since. That entry's unpin must then not end it. */
export const hasLatestEntry = (known: SharedPin): boolean =>
  known.pin !== null && known.pin.version <= entryVersionOf(known);

/**
 * The version for which the pin has an entry, once the mirror has written one for `version`. Their
 * timestamps are whole seconds, so an entry with the time of the one before it does not count: the
 * unpin of that one would pass for its own.
 */
export const entryVersionAfter = (
  known: SharedPin,
  writtenAtMs: Ms,
  version: LogIndex,
): LogIndex =>
  writtenAtMs === known.row?.writtenAtMs
    ? entryVersionOf(known)
    : Math.max(entryVersionOf(known), version);

/** Whether both sides have had this pin. An expired one goes by itself. */
export const wasShared = (known: SharedPin, nowMs: Ms): boolean =>
  known.pin !== null &&
  known.row?.digests != null &&
  !isNewer(known) &&
  (known.pin.expiresAtMs ?? Infinity) > nowMs;

/** Whether an unpin in ipfs-cluster would end our pin. Their expiry of it is no unpin. */
export const followsRemoval = (known: SharedPin, nowMs: Ms): boolean =>
  wasShared(known, nowMs + clockErrorMs) && !known.isNeeded && hasLatestEntry(known);

/** The CIDs under which they have listed the pin. */
export const spellingsOf = ({ cid, row, pin }: SharedPin): string[] =>
  row?.entries.length ? row.entries.map((entry) => entry.cid) : [pin?.labels[givenLabel] ?? cid];

export const recordedPinOf = (known: SharedPin): RecordedPin => ({
  cid: known.cid,
  spellings: spellingsOf(known),
  writtenAtMs: present(known.row, 'the row of a shared pin').writtenAtMs,
  rowVersion: known.rowVersion,
});

/** Whether a leader may ever ask for the evidence that this row's entry was listed. */
export const needsEvidence = (known: SharedPin): boolean =>
  known.pin !== null && known.row?.digests != null && known.row.held === undefined;

/** One process of a service has listed the entry of each row up to `index`, with exceptions. */
export interface ListedMark {
  readonly process: string;
  /** The log in which `index` counts. */
  readonly epoch: string;
  readonly index: LogIndex;
  readonly exceptions: ReadonlySet<CidText>;
}

export type Lister = Pick<ListedMark, 'process' | 'epoch'>;

/** The mark of this lister: the one given, or an empty one if that is another's. */
export const markOf = (mark: ListedMark | null, { process, epoch }: Lister): ListedMark =>
  mark?.process === process && mark.epoch === epoch
    ? mark
    : { process, epoch, index: 0, exceptions: new Set() };

export const covers = ({ index, exceptions }: ListedMark, pin: RecordedPin): boolean =>
  pin.rowVersion <= index && !exceptions.has(pin.cid);

export interface Absence {
  /** Most peers have answered, and none of them has an entry. */
  readonly isEverywhere: boolean;
  /** Like `isEverywhere`, or too few members are linked, and none of their peers has an entry. */
  readonly isEverywhereInReach: boolean;
  /** On some member, the process that lacks the pin now has listed the row's entry before. */
  readonly wasListed: boolean;
  /** The operator runs the service, and may have unpinned it while no agent was looking. */
  readonly isExternal: boolean;
}

export type Fate = 'wait' | 'remove' | 'pin-again' | 'hold';

/**
 * For a pin that `wasShared`, and that the leader's service lacks. A removal waits for most peers.
 * A new entry does not wait for members that are gone: without one, no copy can be repaired.
 */
export function fateOf(known: SharedPin, absence: Absence, nowMs: Ms): Fate {
  if (!followsRemoval(known, nowMs)) return 'pin-again';
  if (known.row?.held !== undefined) return 'hold';
  if (!absence.wasListed && !absence.isExternal)
    return absence.isEverywhereInReach ? 'pin-again' : 'wait';
  if (!absence.isEverywhere) return 'wait';
  return absence.wasListed ? 'remove' : 'hold';
}

/** Leaves the removal to the operator, under every later leader too. */
export function heldRemoval(known: SharedPin, held: HeldReason): SimpleCommand[] {
  const row = present(known.row, 'the row to hold');
  return [writeRow(known, { ...row, pinVersion: entryVersionOf(known), held })];
}

/** Whether the row only records a removal. */
export const isRemovalRow = ({ entries, digests }: ClusterPinRow): boolean =>
  entries.length === 0 && digests !== null;

/**
 * The time of the newest entry that the removal of a shared pin has ended. A removal here also ends
 * the changes there that the leader had not seen yet. An expiry does not, since one of those
 * changes may have prolonged the pin.
 */
export function removedUpToMs(known: SharedPin): Ms {
  const row = present(known.row, 'the row of a shared pin');
  if (known.removedAtMs === null || isRemovalRow(row) || row.digests?.expiry)
    return row.writtenAtMs;
  return Math.max(row.writtenAtMs, known.removedAtMs - clockErrorMs);
}

/** The row that stays beside the tombstone, for the day when a service lists an old entry again. */
export function removalRowOf(known: SharedPin): ClusterPinRow {
  const { digests, isOwn } = present(known.row, 'the row of a shared pin');
  const writtenAtMs = removedUpToMs(known);
  return { entries: [], digests, writtenAtMs, isOwn, pinVersion: entryVersionOf(known) };
}

/** What becomes of the row when neither side has the pin. */
export function rowAfterRemoval(known: SharedPin): SimpleCommand[] {
  const { row, removedAtMs } = known;
  if (row === null) return [];
  if (removedAtMs === null || row.digests === null) return [writeRow(known, null)];
  return isRemovalRow(row) ? [] : [writeRow(known, removalRowOf(known))];
}

/** `ofPins` makes the leader's guard count the removal. `row` replaces the pin's row. */
export function sharedPinRemoval(
  known: SharedPin,
  ofPins: number | null,
  row: ClusterPinRow | null,
): SimpleCommand[] {
  const expectedVersion = present(known.pin, 'the pin to remove').version;
  const counted = ofPins === null ? {} : { ofPins };
  return [{ type: 'pin.rm', cid: known.cid, expectedVersion, ...counted }, writeRow(known, row)];
}
