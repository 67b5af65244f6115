/** Decides what an update came to, as seen by the agent that starts after it. Pure. */
import type { Ms } from '#base/brand.ts';
import type { Attempt, UpdateOutcome, UpdateState } from './state.ts';

/** If the old version finds a leader this soon, the cluster was not why the new one was unready. */
const controlMs: Ms = 15_000;

/** `leaderAfterMs`: how long this agent took to find a working leader. */
export function outcomeOfAttempt(
  attempt: Attempt,
  running: string | null,
  leaderAfterMs: Ms,
  contentRuns = true,
): UpdateOutcome {
  const { run, release, verdict, detail } = attempt;
  const outcome = (result: UpdateOutcome['result'], why: string): UpdateOutcome => ({
    run,
    release,
    result,
    detail: why,
  });
  if (running === release.id) return outcome('updated', '');
  if (verdict === 'passed')
    return outcome('rolled-back', 'it passed its trial, but its next start did not finish');
  if (verdict === 'broken') return outcome('rolled-back', detail);
  if (verdict !== 'unready') return outcome('failed', detail || 'the update was interrupted');
  if (!contentRuns)
    return outcome('failed', `${detail}; the old version's content thread does not start either`);
  return leaderAfterMs <= controlMs
    ? outcome('rolled-back', detail)
    : outcome('failed', `${detail}; the old version found no leader either`);
}

/** The state once an agent has started: what it runs is what later starts must run. */
export function stateAtStart(
  state: UpdateState,
  running: string | null,
  installed: UpdateState['installed'],
): UpdateState {
  const { current, attempt } = state;
  if (running === null) {
    const isByHand = current !== null && installed.stamp !== state.installed.stamp;
    const superseded = isByHand ? current.id : state.superseded;
    return { ...state, installed, current: null, superseded };
  }
  if (running !== attempt?.release.id || running === current?.id) return state;
  return { ...state, installed, current: attempt.release, previous: current, superseded: null };
}
