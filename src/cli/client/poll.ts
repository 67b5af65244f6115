/**
 * Waiting for something that an agent tells: it is asked again until that has come about. Once it
 * has answered, a link that broke, an agent that restarts and a lead that moves only cost time.
 */
import { setTimeout as wait } from 'node:timers/promises';
import { AgentError, type ErrorCode } from '../../base/error.ts';
import { ExitError } from '../exit-code.ts';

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

/** Whether asking again may go better. */
export function passes(thrown: unknown): boolean {
  if (thrown instanceof ExitError) return thrown.exit === 'no agent';
  return thrown instanceof AgentError && passing.includes(thrown.code);
}

/** The answer that is `done`, or the last one when the time is over; no answer then is an error. */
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
