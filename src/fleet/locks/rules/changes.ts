/**
 * Grants, renews and releases locks. Each command names the version of the row that it was planned
 * from, so a plan from a stale row is refused by the log, and never harms a holder.
 */
import type { LogIndex, Ms } from '#base/brand.ts';
import type { Command, SimpleCommand } from '#base/wire/cluster/command.ts';
import { type LockValue, lockRows, lockSlotRows, locksMax } from '#base/wire/fleet/lock.ts';
import type { Row } from '#base/wire/row.ts';

export type LockRow = Row<LockValue>;

/** Above every index of the log, so that the fences of a later epoch are higher. */
const epochWeight = 1e12;

export const fenceOf = ({ value, version }: LockRow): number =>
  value.epoch * epochWeight + (value.grantIndex ?? version);

export interface LockChange {
  readonly command: Command;
  /** The row once the command is applied at this index. */
  rowAt(index: LogIndex): LockRow;
}

const changeTo = (id: string, value: LockValue, command: Command): LockChange => ({
  command,
  rowAt: (version) => ({ id, value, version }),
});

function rewritten({ id, value, version }: LockRow, more: Partial<LockValue> = {}): LockChange {
  const next: LockValue = { ...value, grantIndex: value.grantIndex ?? version, ...more };
  return changeTo(id, next, lockRows.put(id, next, version));
}

const together = (...commands: SimpleCommand[]): Command => ({ type: 'batch', commands });

/** The job of an earlier epoch may have a rival there, so its lock is not renewed. */
const isRunning = ({ value }: LockRow, epoch: number): boolean =>
  value.epoch === epoch && value.heldUntilMs === null;

/** The slots that a new lock may take. A row without a slot counts against the limit too. */
export function freeSlots(rows: readonly LockRow[]): number[] {
  const taken = new Set(rows.map(({ value }) => value.slot));
  const free = Array.from({ length: locksMax }, (_, slot) => slot).filter((one) => !taken.has(one));
  return free.slice(0, Math.max(0, locksMax - rows.length));
}

export type LockWish = Omit<LockValue, 'grantIndex' | 'heldUntilMs' | 'slot'>;

/** The log refuses it if the name or the slot is taken. */
export function planGrant(name: string, wish: LockWish, slot: number): LockChange {
  const value: LockValue = { ...wish, slot, grantIndex: null, heldUntilMs: null };
  const command = together(lockRows.put(name, value, 0), lockSlotRows.put(String(slot), {}, 0));
  return changeTo(name, value, command);
}

/** A repeat of the granted request renews the lock, and begins its hold anew. null for another. */
export function planRepeat(
  row: LockRow,
  { holder, epoch, holdEndMs }: LockWish,
): LockChange | null {
  if (row.value.holder !== holder || !isRunning(row, epoch)) return null;
  return rewritten(row, holdEndMs === undefined ? {} : { holdEndMs });
}

/** null if the lock is lost. */
export function planRenewal(row: LockRow | null, fence: number, epoch: number): LockChange | null {
  return row !== null && fenceOf(row) === fence && isRunning(row, epoch) ? rewritten(row) : null;
}

/** The job is gone. The lock stays if its hold lasts beyond `wallMs`, and is removed otherwise. */
export function planEnd(row: LockRow, wallMs: Ms): Command {
  const { holdEndMs, slot } = row.value;
  if (holdEndMs !== undefined && holdEndMs > wallMs)
    return rewritten(row, { heldUntilMs: holdEndMs }).command;
  const removal = lockRows.remove(row.id, row.version);
  return slot === undefined ? removal : together(removal, lockSlotRows.remove(String(slot)));
}

/** null if the lock is lost. */
export function planRelease(row: LockRow | null, fence: number, wallMs: Ms): Command | null {
  if (row === null || fenceOf(row) !== fence) return null;
  return planEnd(row, wallMs);
}
