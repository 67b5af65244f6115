/** Carries out the steps of rules/switch-steps.ts, in this node's turn among the members. */
import { setTimeout as wait } from 'node:timers/promises';
import type { Ms } from '#base/brand.ts';
import { AgentError, errorText } from '#base/error.ts';
import { heightText } from '#base/wording/chain-text.ts';
import { daemonCauseText } from '#base/wording/daemon-text.ts';
import {
  beginReplacing,
  keepNewStore,
  noteImported,
  type RenewalNote,
  readRenewalNote,
  returnToOldStore,
} from '#daemons/lotus/chain-store.ts';
import { isServing } from '#daemons/readiness.ts';
import { epochMsOf } from './chain-watch.ts';
import { forgetSnapshot, readSnapshotNote, writeSnapshotNote } from './kept-snapshot.ts';
import type { RenewalJob } from './renewal-job.ts';
import { readF3 } from './renewal-questions.ts';
import { offerOf } from './rules/snapshot-copy.ts';
import {
  balancerMs,
  f3Warning,
  giveUpSwitch,
  type SwitchAction,
  type SwitchFacts,
  type SwitchStep,
  startSwitch,
  stepSwitch,
} from './rules/switch-steps.ts';

const pollMs: Ms = 500;
const reason = 'its chain store is being renewed';

/** How a renewal has ended. The detail of one that is done is a warning. */
export interface RenewalEnd {
  readonly step: 'done' | 'failed';
  readonly detail: string | null;
}

const sleep = ({ signal }: RenewalJob, ms: Ms): Promise<void> => wait(ms, undefined, { signal });

export const lastNodeError = (): AgentError =>
  new AgentError(
    'conflict',
    "this is the fleet's last synced Lotus, and it serves no calls during a renewal; " +
      '--force renews it anyway',
  );

async function checkNotLast({ members, watch }: RenewalJob): Promise<void> {
  if (await members.isLastServing(watch.genesis())) throw lastNodeError();
}

function factsOf({ daemon, repo, watch }: RenewalJob): SwitchFacts {
  const view = daemon.view();
  const failure = `${daemonCauseText(view.lastFailure?.cause)}: ${view.lastFailure?.detail}`;
  return {
    // A frozen agent has seen neither progress nor its lack, so only its own waits count.
    elapsedMs: pollMs,
    stage: readRenewalNote(repo)?.stage ?? null,
    isWanted: view.desired !== 'stopped',
    isRunning: view.state === 'running',
    takesRestart: view.pid !== null && view.state !== 'stopping',
    isServing: isServing(view),
    alert: view.alertSince === null ? null : `Lotus failed, because ${failure}`,
    chain: watch.report(),
    epochMs: epochMsOf(view),
  };
}

function show(job: RenewalJob, { state }: SwitchStep, { stage }: SwitchFacts): void {
  const chain = job.watch.report();
  if (state.failure !== null) job.show('restoring', { detail: state.failure.why });
  else if (stage !== 'trial' && stage !== 'delete-old') job.show('importing');
  else job.show('syncing', { detail: chain && heightText(chain.height, chain.epochsBehind) });
}

/** The plan goes first, so that no restart of the agent repeats a renewal that is given up. */
async function goBack({ repo }: RenewalJob, deletesSnapshot: boolean): Promise<void> {
  // The import may have filled the disk. Then a note can be written only once the snapshot is gone.
  if (deletesSnapshot) await forgetSnapshot(repo);
  else
    await writeSnapshotNote(repo, { ...readSnapshotNote(repo), plan: null }).catch(
      async (thrown) => {
        if (readRenewalNote(repo)?.discardsOld) throw thrown;
        await forgetSnapshot(repo);
      },
    );
  await returnToOldStore(repo);
}

/** Keeps the snapshot for the next member of a round, or deletes it. Returns its warning. */
async function passSnapshotOn({ repo, exchange }: RenewalJob): Promise<string | null> {
  const { plan, copy } = readSnapshotNote(repo);
  if (copy?.status === 'spare') return copy.warning;
  if (plan?.keep && copy !== null)
    await writeSnapshotNote(repo, { plan: null, copy: { ...copy, status: 'spare' } });
  else await forgetSnapshot(repo);
  const offer = offerOf(copy);
  if (offer !== null) await exchange.release(offer);
  return copy?.warning ?? null;
}

async function finish(job: RenewalJob): Promise<RenewalEnd> {
  const warnings: (string | null)[] = [];
  try {
    warnings.push(await passSnapshotOn(job));
    await keepNewStore(job.repo);
  } catch (thrown) {
    const detail = `the new chain store works, but the old one is left: ${errorText(thrown)}`;
    return { step: 'failed', detail };
  }
  const f3 = await readF3(job.daemon, job.signal);
  warnings.push(f3 && f3Warning(f3, job.watch.report()?.height ?? 0));
  return { step: 'done', detail: warnings.filter((text) => text !== null).join('; ') || null };
}

async function perform(job: RenewalJob, action: SwitchAction): Promise<void> {
  if (action.type === 'go-back') return goBack(job, action.deletesSnapshot);
  if (action.type === 'note-imported') return noteImported(job.repo);
  if (action.type === 'restart')
    await job.daemon.ask('restart', { force: true, timeoutMs: 1, reason });
  await sleep(job, pollMs);
}

/** Goes on from the note's stage, also after a restart of the agent. */
export async function finishSwitch(job: RenewalJob, note: RenewalNote): Promise<RenewalEnd> {
  let step = stepSwitch(startSwitch(note), factsOf(job));
  for (;;) {
    const { state, action } = step;
    if (action.type === 'fail') return { step: 'failed', detail: action.why };
    show(job, step, factsOf(job));
    if (action.type === 'keep-new') return finish(job);
    const failure = await perform(job, action).then(() => null, errorText);
    job.signal.throwIfAborted();
    const facts = factsOf(job);
    step = failure === null ? stepSwitch(state, facts) : giveUpSwitch(state, facts, failure);
  }
}

/** Throws while the old store is untouched. */
export async function switchStore(
  job: RenewalJob,
  note: Omit<RenewalNote, 'stage'>,
  force: boolean,
): Promise<RenewalEnd> {
  const { promise: end, resolve } = Promise.withResolvers<RenewalEnd>();
  async function whileDown(): Promise<void> {
    const wasServing = isServing(job.daemon.view());
    if (wasServing && !force) await checkNotLast(job);
    job.show('importing');
    if (wasServing) await sleep(job, balancerMs);
    job.checkWanted();
    await beginReplacing(job.repo, note);
    resolve(await finishSwitch(job, { ...note, stage: 'ready' }));
  }
  function whileWaiting(detail: string): void {
    job.checkWanted();
    job.show('waiting', { detail });
  }
  await job.restarts.inTurn('lotus', { reason, whileDown, whileWaiting });
  return end;
}
