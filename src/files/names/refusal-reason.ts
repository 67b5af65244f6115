/**
 * Decodes why a change of a name was refused. On the wire and in the HTTP API, a refusal tells that
 * only by which extension member it has.
 */
import { ProblemError } from '#base/problem-error.ts';

const reasonsByMember = [
  ['missingName', 'name-missing'],
  ['currentVersion', 'version-changed'],
  ['currentCid', 'entry-changed'],
  ['quotaBytes', 'quota-exceeded'],
] as const;

type RefusalReason = (typeof reasonsByMember)[number][1];

/** Returns null for any other error. */
export function refusalReasonOf(thrown: unknown): RefusalReason | null {
  if (!(thrown instanceof ProblemError)) return null;
  return reasonsByMember.find(([member]) => member in thrown.members)?.[1] ?? null;
}
