/**
 * What fails and will be tried again. The same failure again and again (nobody leads, a peer is
 * away) is counted each time and told after ever longer pauses: what goes on for days must not push
 * everything else out of the history.
 */
import type { Ms } from '../../base/brand.ts';
import type { Clock } from '../../base/clock.ts';
import { asAgentError } from '../../base/error.ts';

const pauseMsMin: Ms = 10_000;
const pauseMsMax: Ms = 600_000;
const pauseGrowth = 4;
const toldMax = 256;

export interface FailureLogDeps {
  readonly clock: Clock;
  readonly count: () => void;
  readonly tell: (what: string, failure: { code: string; detail: string }) => void;
}

export function createFailureLog(deps: FailureLogDeps): (text: string, thrown: unknown) => void {
  const told = new Map<string, { readonly atMs: Ms; readonly pauseMs: Ms }>();
  return (text, thrown) => {
    const { code, message } = asAgentError(thrown);
    const atMs = deps.clock.now().monoMs;
    const key = `${text} ${code}`;
    deps.count();
    const last = told.get(key);
    const sinceMs = last === undefined ? Number.POSITIVE_INFINITY : atMs - last.atMs;
    const { pauseMs } = last ?? { pauseMs: 0 };
    if (sinceMs < pauseMs) return;
    // It has gone on since; one that was over for a while is news.
    const goesOn = sinceMs < 2 * pauseMs;
    if (told.size >= toldMax) told.clear();
    told.set(key, {
      atMs,
      pauseMs: goesOn ? Math.min(pauseMsMax, pauseMs * pauseGrowth) : pauseMsMin,
    });
    deps.tell(text, { code, detail: message });
  };
}
