/**
 * Grants, renews and releases locks. Each command names the version of the row that it was planned
 * from, so a plan from a stale row is refused by the log, and never harms a holder.
 */
import type { LogIndex, Ms } from '../../base/brand.ts';
import type { SimpleCommand } from '../../wire/command.ts';
import { type LockValue, lockRows } from '../../wire/lock.ts';
import type { Row } from '../../wire/row.ts';

export type LockRow = Row<LockValue>;

/** Above every index of the log, so that the fences of a later epoch are higher. */
const epochWeight = 1e12;

export const fenceOf = ({ value, version }: LockRow): number =>
  value.epoch * epochWeight + (value.grantIndex ?? version);

export interface LockChange {
  readonly command: SimpleCommand;
  /** The row once the command is applied at this index. */
  rowAt(index: LogIndex): LockRow;
}

const changeTo = (id: string, value: LockValue, expectedVersion: LogIndex): LockChange => ({
  command: lockRows.put(id, value, expectedVersion),
  rowAt: (version) => ({ id, value, version }),
});

const rewritten = ({ id, value, version }: LockRow, more: Partial<LockValue> = {}): LockChange =>
  changeTo(id, { ...value, grantIndex: value.grantIndex ?? version, ...more }, version);

/** The job of an earlier epoch may have a rival there, so its lock is not renewed. */
const isRunning = ({ value }: LockRow, epoch: number): boolean =>
  value.epoch === epoch && value.heldUntilMs === null;

export type LockWish = Pick<LockValue, 'holder' | 'node' | 'sinceMs' | 'ttlMs' | 'epoch'>;

/** null if another has the lock. A repeat of the granted request renews it. */
export function planGrant(name: string, row: LockRow | null, wish: LockWish): LockChange | null {
  if (row === null) return changeTo(name, { ...wish, grantIndex: null, heldUntilMs: null }, 0);
  return row.value.holder === wish.holder && isRunning(row, wish.epoch) ? rewritten(row) : null;
}

/** null if the lock is lost. */
export function planRenewal(row: LockRow | null, fence: number, epoch: number): LockChange | null {
  return row !== null && fenceOf(row) === fence && isRunning(row, epoch) ? rewritten(row) : null;
}

/** null if the lock is lost. With `heldUntilMs`, nobody gets it before that wall time. */
export function planRelease(
  row: LockRow | null,
  fence: number,
  heldUntilMs: Ms | null,
): SimpleCommand | null {
  if (row === null || fenceOf(row) !== fence) return null;
  if (heldUntilMs !== null) return rewritten(row, { heldUntilMs }).command;
  return lockRows.remove(row.id, row.version);
}
