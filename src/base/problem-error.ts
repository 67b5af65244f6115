/** Refusals that carry fields for programs beside their text, such as the input that was wrong. */
import { AgentError, type ErrorCode } from './error.ts';

/**
 * An AgentError with more members for the problem document, such as `currentVersion`; `status`
 * where HTTP has a closer one than the code's.
 */
export class ProblemError extends AgentError {
  readonly members: Readonly<Record<string, unknown>>;
  constructor(code: ErrorCode, message: string, members: Readonly<Record<string, unknown>>) {
    super(code, message);
    this.members = members;
  }
}

export interface FieldIssue {
  readonly field: string;
  readonly got: string;
  readonly text: string;
}

function shown(value: unknown): string {
  if (value === undefined) return 'nothing';
  const text = JSON.stringify(value) ?? String(value);
  return text.length > 80 ? `${text.slice(0, 77)}...` : text;
}

/** `takes` is a sentence that says what the field accepts. */
export function fieldIssue(field: string, given: unknown, takes: string): FieldIssue {
  const got = shown(given);
  return { field, got, text: `${field}: got ${got}. ${takes}` };
}

export const wrongFields = (errors: readonly FieldIssue[]): ProblemError =>
  new ProblemError('bad-request', errors.map(({ text }) => text).join('; '), { errors });

export const wrongField = (field: string, got: unknown, takes: string): ProblemError =>
  wrongFields([fieldIssue(field, got, takes)]);
