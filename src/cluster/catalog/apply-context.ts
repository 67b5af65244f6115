/**
 * The context in which one command is applied, and constructors for its results. Sessions store
 * the results, so a refusal's `detail` is part of the digest: replicas that word it differently
 * diverge.
 */
import type { LogIndex } from '#base/brand.ts';
import type { ErrorCode } from '#base/error.ts';
import type { CommandResult } from '#base/wire/cluster/command.ts';
import type { CatalogLimits } from './limits.ts';
import type { Idempotency } from './sessions/idempotency.ts';
import type { Tables } from './storage/tables.ts';

export interface ApplyContext {
  readonly tables: Tables;
  readonly limits: CatalogLimits;
  readonly idempotency: Idempotency;
  readonly index: LogIndex;
  /** Wall time that the entry carries. */
  readonly atMs: number;
}

export function done(context: ApplyContext, version: number | null, value: unknown = null) {
  return { ok: true, index: context.index, version, value } as const satisfies CommandResult;
}

export function refused(context: ApplyContext, code: ErrorCode, detail: string): CommandResult {
  return { ok: false, index: context.index, code, detail };
}

/** The result of a failed compare-and-set. It carries the current version (0 if absent). */
export function versionConflict(
  context: ApplyContext,
  what: string,
  version: number,
): CommandResult {
  const detail = version === 0 ? `${what} does not exist` : `${what} is at version ${version}`;
  return { ok: false, index: context.index, code: 'conflict', detail, version };
}

/** Whether a row at `version` (0: absent) is what the command expects; null expects anything. */
export const expected = (expectedVersion: number | null, version: number): boolean =>
  expectedVersion === null || expectedVersion === version;
