/**
 * Reports failures of work that will be retried. A repeated failure (no leader, a peer is down) is
 * counted every time but reported after growing pauses, so that one that lasts for days does not
 * push everything else out of the event history.
 */
import type { Clock } from '#base/clock.ts';
import { asAgentError } from '#base/error.ts';
import { createRepeatThrottle } from '#base/repeat-throttle.ts';
import { hideUrlSecrets } from '#base/secrets.ts';

export interface FailureLogDeps {
  readonly clock: Clock;
  readonly count: () => void;
  readonly report: (what: string, failure: { code: string; detail: string }) => void;
}

export function createFailureLog(deps: FailureLogDeps): (text: string, thrown: unknown) => void {
  const isDue = createRepeatThrottle({ pauseMsMin: 10_000, pauseMsMax: 600_000, kindsMax: 256 });
  return (text, thrown) => {
    const { code, message } = asAgentError(thrown);
    deps.count();
    if (isDue(`${text} ${code}`, deps.clock.now().monoMs))
      deps.report(text, { code, detail: hideUrlSecrets(message) });
  };
}
