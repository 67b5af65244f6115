/**
 * Commits a change that depends on what was read. Its commands name the versions that were read,
 * so the catalog refuses them if another change came between, and the change is planned again.
 */
import { hash } from 'node:crypto';
import { setTimeout as wait } from 'node:timers/promises';
import { backoffMs } from '#base/backoff.ts';
import type { LogIndex } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { ProblemError } from '#base/problem-error.ts';
import type { Command, CommandResult, SimpleCommand } from '#base/wire/cluster/command.ts';
import type { ProposeOptions } from './proposer.ts';

const attemptsMax = 20;
/** After so many attempts, random pauses spread the rivals out. */
const hastyAttempts = 3;
const spread = { firstMs: 10, maxMs: 200 };

export interface Plan<T> {
  /** The commands are applied together or not at all. Without any, nothing is proposed. */
  readonly commands: readonly SimpleCommand[];
  /** The caller chose an expected version, so a conflict is the answer and is not retried. */
  readonly isConditional?: boolean;
  /** Whether a new plan can avoid this refusal, although no version was outdated. */
  readonly isAvoidable?: (refusal: CommandResult) => boolean;
  /** `index` is that of the entry, or null if nothing was proposed. `value` is its result. */
  readonly result: (index: LogIndex | null, value?: unknown) => T;
}

/** `attempt` counts from 1. */
export type Propose = (command: Command, attempt: number) => Promise<CommandResult>;

/**
 * `request` is what a repeat with the same key must ask again. The catalog also stores a refusal
 * under a key, so each further attempt has a key of its own.
 */
export function idempotencyOf(
  key: string | null,
  request: object,
  attempt = 1,
): ProposeOptions['idempotency'] {
  if (key === null) return null;
  return {
    key: attempt === 1 ? key : hash('sha256', `${attempt} ${key}`),
    requestHash: hash('sha256', JSON.stringify(request), 'hex'),
  };
}

/** Returns the result of a command that was applied. Throws the catalog's refusal otherwise. */
export function appliedOf(result: CommandResult): Extract<CommandResult, { ok: true }> {
  if (result.ok) return result;
  const { code, detail, version } = result;
  throw new ProblemError(code, detail, version === undefined ? {} : { currentVersion: version });
}

/** Whether a row or pin did not have the version that a command expected. */
const isOutdated = (result: CommandResult): boolean =>
  !result.ok && result.code === 'conflict' && result.version !== undefined;

export const overloadedBy = (subject: string): AgentError =>
  new AgentError('overloaded', `too many changes of ${subject} at once; try again`);

async function pauseOrGiveUp(attempts: number): Promise<boolean> {
  if (attempts >= attemptsMax) return false;
  if (attempts > hastyAttempts)
    await wait(Math.random() * backoffMs(spread, attempts - hastyAttempts));
  return true;
}

/**
 * Throws `overloaded` if other changes keep coming between. `subject` is for its text. `goesOn` is
 * asked after each such attempt.
 */
export async function commit<T>(
  propose: Propose,
  plan: (attempt: number) => Promise<Plan<T>>,
  subject = 'the same records',
  goesOn: (attempts: number) => boolean | Promise<boolean> = pauseOrGiveUp,
): Promise<T> {
  for (let attempt = 1; attempt === 1 || (await goesOn(attempt - 1)); attempt++) {
    const { commands, isConditional = false, isAvoidable, result } = await plan(attempt);
    const [first] = commands;
    if (first === undefined) return result(null);
    const command: Command =
      commands.length === 1 ? first : { type: 'batch', commands: [...commands] };
    const outcome = await propose(command, attempt);
    if ((isOutdated(outcome) && !isConditional) || isAvoidable?.(outcome)) continue;
    const { index, value } = appliedOf(outcome);
    return result(index, value);
  }
  throw overloadedBy(subject);
}
