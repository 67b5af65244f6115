/**
 * What fails and will be tried again. The same failure again and again (nobody leads, a peer is
 * away) is counted each time and told after ever longer pauses: what goes on for days must not push
 * everything else out of the history.
 */
import type { Clock } from '../../base/clock.ts';
import { asAgentError } from '../../base/error.ts';
import { createRepeatThrottle } from '../../base/repeat-throttle.ts';

export interface FailureLogDeps {
  readonly clock: Clock;
  readonly count: () => void;
  readonly tell: (what: string, failure: { code: string; detail: string }) => void;
}

export function createFailureLog(deps: FailureLogDeps): (text: string, thrown: unknown) => void {
  const isDue = createRepeatThrottle({ pauseMsMin: 10_000, pauseMsMax: 600_000, kindsMax: 256 });
  return (text, thrown) => {
    const { code, message } = asAgentError(thrown);
    deps.count();
    if (isDue(`${text} ${code}`, deps.clock.now().monoMs))
      deps.tell(text, { code, detail: message });
  };
}
