/**
 * Polls an agent until a condition holds. Transient errors, such as a lost connection, a restart or
 * a change of leader, are retried until the deadline.
 */
import { setTimeout as wait } from 'node:timers/promises';
import { AgentError, type ErrorCode } from '#base/error.ts';
import { ExitError } from '../exit-code.ts';
import { explainFailure } from './failure.ts';

const pollMs = 300;

const passing: readonly ErrorCode[] = [
  'outcome-unknown',
  'unavailable',
  'timeout',
  'stopped',
  'not-leader',
  'no-quorum',
  'overloaded',
];

/** Whether the error is transient, so that a retry may succeed. */
export function passes(error: unknown): boolean {
  const thrown = explainFailure(error);
  if (thrown instanceof ExitError) return thrown.exit === 'no agent';
  return thrown instanceof AgentError && passing.includes(thrown.code);
}

/**
 * Returns the first answer that is `done`, or the last one at the deadline; throws if that failed.
 */
export async function askUntil<T>(
  first: T,
  asking: {
    readonly ask: () => Promise<T>;
    readonly done: (answer: T) => boolean;
    readonly limitMs: number;
  },
): Promise<T> {
  const endMs = performance.now() + asking.limitMs;
  let answer = first;
  let failure: unknown = null;
  while (failure !== null || !asking.done(answer)) {
    if (performance.now() >= endMs) {
      if (failure !== null) throw failure;
      break;
    }
    await wait(pollMs);
    try {
      answer = await asking.ask();
      failure = null;
    } catch (thrown) {
      if (!passes(thrown)) throw thrown;
      failure = thrown;
    }
  }
  return answer;
}
