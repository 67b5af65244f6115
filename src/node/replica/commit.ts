/**
 * Commits a change that depends on what was read. Its commands name the versions that were read,
 * so the catalog refuses them if another change came between, and the change is planned again.
 */
import type { LogIndex } from '../../base/brand.ts';
import { AgentError } from '../../base/error.ts';
import { ProblemError } from '../../base/problem-error.ts';
import type { Command, CommandResult, SimpleCommand } from '../../wire/command.ts';

const attemptsMax = 20;

export interface Plan<T> {
  /** They are applied together or not at all. Without any, nothing is proposed. */
  readonly commands: readonly SimpleCommand[];
  /** The caller chose an expected version, so a conflict is the answer and is not retried. */
  readonly isConditional?: boolean;
  /** `index` is that of the entry, or null if nothing was proposed. */
  readonly result: (index: LogIndex | null) => T;
}

/** `attempt` counts from 1. */
export type Propose = (command: Command, attempt: number) => Promise<CommandResult>;

/** Returns the result of a command that was applied. Throws the catalog's refusal otherwise. */
export function appliedOf(result: CommandResult): Extract<CommandResult, { ok: true }> {
  if (result.ok) return result;
  const { code, detail, version } = result;
  throw new ProblemError(code, detail, version === undefined ? {} : { currentVersion: version });
}

/** Whether a row or pin did not have the version that a command expected. */
const isOutdated = (result: CommandResult): boolean =>
  !result.ok && result.code === 'conflict' && result.version !== undefined;

/** Throws `overloaded` if other changes keep coming between. */
export async function commit<T>(propose: Propose, plan: () => Promise<Plan<T>>): Promise<T> {
  for (let attempt = 1; attempt <= attemptsMax; attempt++) {
    const { commands, isConditional = false, result } = await plan();
    const [first] = commands;
    if (first === undefined) return result(null);
    const command: Command =
      commands.length === 1 ? first : { type: 'batch', commands: [...commands] };
    const outcome = await propose(command, attempt);
    if (isConditional || !isOutdated(outcome)) return result(appliedOf(outcome).index);
  }
  throw new AgentError('overloaded', 'too many changes of the same records at once; try again');
}
