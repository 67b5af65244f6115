/**
 * Decides what happens to our pin when ipfs-cluster no longer lists it. Absence proves nothing: a
 * service does not sync its pinset, so a killed one forgets pins, and a lagging one has not heard
 * of them. The evidence of an unpin is that one process listed the pin's latest entry, and later
 * did not. The functions are pure.
 */
import { present } from '../../base/assert.ts';
import type { LogIndex, Ms } from '../../base/brand.ts';
import { type HeldReason, type SharedPin, writeRow } from '../../catalog/cluster-pins.ts';
import { givenLabel } from '../../catalog/given-cid.ts';
import type { SimpleCommand } from '../../wire/command.ts';

/** Whether the pin was made after the row, so that the row speaks of an earlier one. */
export const isNewer = ({ pin, rowVersion }: SharedPin): boolean =>
  pin !== null && pin.createdIndex > rowVersion;

/** The version of our pin for which the row's entry was written; 0 without a row. */
export const entryVersionOf = ({ row, rowVersion }: SharedPin): LogIndex =>
  row?.pinVersion ?? rowVersion;

/** If not, the pin was made or changed here since, and the unpin of that entry must not end it. */
export const hasLatestEntry = (known: SharedPin): boolean =>
  known.pin !== null && known.pin.version <= entryVersionOf(known);

/** Whether both sides have had this pin. An expired one goes by itself. */
export const wasShared = (known: SharedPin, nowMs: Ms): boolean =>
  known.pin !== null &&
  known.row?.digests != null &&
  !isNewer(known) &&
  (known.pin.expiresAtMs ?? Infinity) > nowMs;

/** Whether an unpin in ipfs-cluster would end our pin. */
export const followsRemoval = (known: SharedPin, nowMs: Ms): boolean =>
  wasShared(known, nowMs) && !known.isNeeded && hasLatestEntry(known);

/** The CIDs under which they have listed the pin. */
export const spellingsOf = ({ cid, row, pin }: SharedPin): string[] =>
  row?.entries.length ? row.entries.map((entry) => entry.cid) : [pin?.labels[givenLabel] ?? cid];

export interface Absence {
  /** Most peers have answered, and none of them has an entry. */
  readonly isEverywhere: boolean;
  /** The process that lacks the pin now has listed the row's entry before. */
  readonly wasListed: boolean;
  /** The operator runs the service, and may have unpinned it while no agent was looking. */
  readonly isExternal: boolean;
}

export type Fate = 'wait' | 'remove' | 'pin-again' | 'hold';

/** For a pin that `wasShared`, and that the leader's service lacks. */
export function fateOf(known: SharedPin, absence: Absence, nowMs: Ms): Fate {
  if (!followsRemoval(known, nowMs)) return 'pin-again';
  if (known.row?.held !== undefined) return 'hold';
  if (!absence.isEverywhere) return 'wait';
  if (absence.wasListed) return 'remove';
  return absence.isExternal ? 'hold' : 'pin-again';
}

/** Leaves the removal to the operator, under every later leader too. */
export function heldRemoval(known: SharedPin, held: HeldReason): SimpleCommand[] {
  const row = present(known.row, 'the row to hold');
  return [writeRow(known, { ...row, pinVersion: entryVersionOf(known), held })];
}

/** `ofPins` makes the leader's guard count the removal. */
export function sharedPinRemoval(known: SharedPin, ofPins: number | null): SimpleCommand[] {
  const expectedVersion = present(known.pin, 'the pin to remove').version;
  const counted = ofPins === null ? {} : { ofPins };
  return [{ type: 'pin.rm', cid: known.cid, expectedVersion, ...counted }, writeRow(known, null)];
}
