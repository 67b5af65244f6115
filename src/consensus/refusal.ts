/** The reasons for refusing a proposal, which then has no effect, and the caller's veto hook. */
import type { Now } from '../base/clock.ts';
import type { ErrorCode } from '../base/error.ts';

export type Refusal = Extract<
  ErrorCode,
  | 'not-leader'
  | 'no-quorum'
  | 'overloaded'
  | 'epoch-mismatch'
  | 'forbidden'
  | 'conflict'
  | 'bad-request'
  | 'needs-confirmation'
  | 'stopped'
>;

/** The leader calls this before it appends a command; null accepts the command. */
export type Objection = (
  command: Uint8Array,
  now: Now,
) => { readonly code: Refusal; readonly detail: string } | null;
