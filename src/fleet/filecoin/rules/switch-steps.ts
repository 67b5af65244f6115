/**
 * The second half of a renewal as a step machine: it takes Lotus from its old chain store to a
 * checked snapshot, and back if that does not sync. It acts on the stage of the note in the
 * repository (daemons/lotus/chain-store.ts), so it can begin anew after a restart of the agent.
 */
import type { Ms } from '#base/brand.ts';
import type { ChainReport } from '#base/wire/fleet/chain-report.ts';
import { chainStateText } from '#base/wording/chain-text.ts';
import { plural } from '#base/words.ts';

/** A balancer needs a few checks to take a node out, and again to put it back. */
export const balancerMs: Ms = 4000;
/** The new store is given up after this many epochs without progress on the fleet's chain. */
const stillEpochsMax = 30;
/** A working F3 finalises a tipset within a few epochs. */
const f3LagEpochsMax = 30;

export type RenewalStage =
  'ready' | 'set-aside' | 'import' | 'trial' | 'delete-old' | 'delete-new' | 'put-back';

/** What the driver reads anew before each step. */
export interface SwitchFacts {
  /** The time since the last step. */
  readonly elapsedMs: Ms;
  /** null: there is no note. */
  readonly stage: RenewalStage | null;
  /** False once an operator has stopped Lotus. */
  readonly isWanted: boolean;
  /** Its API answers. Lotus opens that only after an import. */
  readonly isRunning: boolean;
  /** The supervisor ignores a request while it stops the process, or prepares a start. */
  readonly takesRestart: boolean;
  readonly isServing: boolean;
  /** Why the supervisor has raised its alert. It heals a single crash without one. */
  readonly alert: string | null;
  readonly chain: Pick<ChainReport, 'state' | 'height' | 'isMoving'> | null;
  readonly epochMs: Ms;
}

export interface SwitchState {
  readonly height: number;
  readonly discardsOld: boolean;
  readonly hasAskedRestart: boolean;
  /** How long it has been synced on blocks above the snapshot. */
  readonly provenMs: Ms;
  /** How long it has made no progress. */
  readonly stillMs: Ms;
  /** Set once the switch is given up. `isUntouched`: no file had moved by then. */
  readonly failure: { readonly why: string; readonly isUntouched: boolean } | null;
}

export type SwitchAction =
  | { readonly type: 'wait' | 'restart' | 'note-imported' | 'keep-new' }
  /** A snapshot that has failed must not serve a retry, or another member. */
  | { readonly type: 'go-back'; readonly deletesSnapshot: boolean }
  | { readonly type: 'fail'; readonly why: string };

export interface SwitchStep {
  readonly state: SwitchState;
  readonly action: SwitchAction;
}

const cancelled = 'an operator has stopped Lotus';

export const startSwitch = (note: Pick<SwitchState, 'height' | 'discardsOld'>): SwitchState => ({
  height: note.height,
  discardsOld: note.discardsOld,
  hasAskedRestart: false,
  provenMs: 0,
  stillMs: 0,
  failure: null,
});

/** Also for an action that has thrown. */
export function giveUpSwitch(state: SwitchState, facts: SwitchFacts, why: string): SwitchStep {
  if (state.failure !== null) {
    const obstacle = why === state.failure.why ? '' : ` (${why})`;
    const left = `The old chain store was kept for its next start${obstacle}`;
    return { state, action: { type: 'fail', why: `${state.failure.why}. ${left}` } };
  }
  const isUntouched = facts.stage === 'ready';
  // Without an old store, an unfinished import stays due.
  const isNeeded = state.discardsOld && facts.stage !== 'trial';
  return {
    state: { ...state, hasAskedRestart: false, failure: { why, isUntouched } },
    action: { type: 'go-back', deletesSnapshot: facts.isWanted && !isUntouched && !isNeeded },
  };
}

/** The files move before the next start. */
function restart(state: SwitchState, facts: SwitchFacts): SwitchStep {
  if (state.hasAskedRestart && facts.alert !== null) return giveUpSwitch(state, facts, facts.alert);
  const type = !state.hasAskedRestart || facts.takesRestart ? 'restart' : 'wait';
  return { state: { ...state, hasAskedRestart: true }, action: { type } };
}

const awaitAnswer = (state: SwitchState, facts: SwitchFacts): SwitchStep =>
  facts.alert === null
    ? { state, action: { type: 'wait' } }
    : giveUpSwitch(state, facts, facts.alert);

/** A fresh snapshot looks synced at once. Only new blocks on top show that its state is usable. */
function awaitSync(state: SwitchState, facts: SwitchFacts): SwitchStep {
  const { chain, elapsedMs, epochMs } = facts;
  const isProven = chain?.state === 'synced' && chain.height > state.height && facts.isServing;
  const isCatchingUp = chain?.state === 'behind' && chain.isMoving;
  const provenMs = isProven ? state.provenMs + elapsedMs : 0;
  const stillMs = isProven || isCatchingUp ? 0 : state.stillMs + elapsedMs;
  const next = { ...state, provenMs, stillMs };
  // A fork is reported only once it has lasted an epoch.
  if (provenMs > balancerMs + epochMs) return { state: next, action: { type: 'keep-new' } };
  if (stillMs <= stillEpochsMax * epochMs) return { state: next, action: { type: 'wait' } };
  const why = chainStateText(chain?.state ?? 'silent');
  const text = chain?.state === 'synced' ? 'has validated no new block' : why;
  return giveUpSwitch(next, facts, `Lotus did not sync from the snapshot: it ${text}`);
}

function goBack(state: SwitchState, why: string, facts: SwitchFacts): SwitchStep {
  const end = (left: string): SwitchStep => ({
    state,
    action: { type: 'fail', why: `${why}. ${left}` },
  });
  if (state.discardsOld && !state.failure?.isUntouched)
    return end('The old chain store was discarded');
  if (facts.stage === null && facts.isRunning) return end('Lotus runs on its old chain store');
  if (!facts.isWanted) return giveUpSwitch(state, facts, cancelled);
  return facts.stage === null ? awaitAnswer(state, facts) : restart(state, facts);
}

/** The actions `keep-new` and `fail` are the last. */
export function stepSwitch(state: SwitchState, facts: SwitchFacts): SwitchStep {
  const { stage } = facts;
  if (state.failure !== null) return goBack(state, state.failure.why, facts);
  if (stage === 'delete-old') return { state, action: { type: 'keep-new' } };
  if (stage === null || stage === 'delete-new' || stage === 'put-back')
    return giveUpSwitch(state, facts, 'the renewal was given up');
  if (!facts.isWanted) return giveUpSwitch(state, facts, cancelled);
  if (stage === 'ready') return restart(state, facts);
  if (!facts.isRunning) return awaitAnswer({ ...state, provenMs: 0 }, facts);
  return stage === 'trial' ? awaitSync(state, facts) : { state, action: { type: 'note-imported' } };
}

export interface F3Facts {
  readonly isRunning: boolean;
  /** The height of the last tipset that it has finalised, or null. */
  readonly finalHeight: number | null;
}

/** What to tell the operator of fast finality at the end of a renewal, or null. */
export function f3Warning({ isRunning, finalHeight }: F3Facts, height: number): string | null {
  if (finalHeight === null ? !isRunning : height - finalHeight <= f3LagEpochsMax) return null;
  const lag =
    finalHeight === null
      ? 'had no certificate'
      : `was ${plural(height - finalHeight, 'epoch')} behind`;
  return `F3 ${lag} at the end, and Lotus uses slow finality until F3 has caught up`;
}
