/** Takes Lotus from its old chain store to a verified snapshot, and back if that does not sync. */
import { setTimeout as wait } from 'node:timers/promises';
import type { Ms } from '../../base/brand.ts';
import { AgentError, errorText } from '../../base/error.ts';
import {
  beginReplacing,
  keepNewStore,
  noteImported,
  type RenewalNote,
  readRenewalNote,
  returnToOldStore,
} from '../../daemons/lotus/chain-store.ts';
import { isServing } from '../../daemons/readiness.ts';
import { chainStateText, heightText } from '../../wording/chain-text.ts';
import { daemonCauseText } from '../../wording/daemon-text.ts';
import { epochMsOf } from './chain-watch.ts';
import type { RenewalJob } from './renewal-job.ts';

const pollMs: Ms = 500;
/** A balancer needs a few checks to take a node out, and again to put it back. */
const balancerMs: Ms = 4000;
/** The new store is given up after this many epochs without progress on the fleet's chain. */
const stillEpochsMax = 30;
const reason = 'its chain store is being renewed';

const sleep = ({ signal }: RenewalJob, ms: Ms): Promise<void> => wait(ms, undefined, { signal });

export async function checkNotLast({ members, watch }: RenewalJob): Promise<void> {
  if (!(await members.isLastServing(watch.genesis()))) return;
  throw new AgentError(
    'conflict',
    "this is the fleet's last synced Lotus, and it serves no calls during a renewal; " +
      '--force renews it anyway',
  );
}

/** Resolves when the old process has gone and `prepareStore` has moved on from these stages. */
async function restartFrom(job: RenewalJob, stages: readonly string[]): Promise<void> {
  const { daemon, repo } = job;
  const how = { force: true, timeoutMs: 1, reason };
  let hasAsked = false;
  while (stages.includes(readRenewalNote(repo)?.stage ?? '')) {
    job.checkWanted();
    if (hasAsked) checkRunnable(job);
    // The supervisor ignores a request while it prepares a start.
    const { pid, state } = daemon.view();
    if (!hasAsked || (pid !== null && state !== 'stopping')) await daemon.ask('restart', how);
    hasAsked = true;
    await sleep(job, pollMs);
  }
}

/** The supervisor heals a single crash, and raises its alert when that does not help. */
function checkRunnable({ daemon }: RenewalJob): void {
  const { alertSince, lastFailure } = daemon.view();
  if (alertSince === null) return;
  const why = `${daemonCauseText(lastFailure?.cause)}: ${lastFailure?.detail}`;
  throw new AgentError('unavailable', `Lotus failed, because ${why}`);
}

async function awaitAnswer(job: RenewalJob): Promise<void> {
  while (job.daemon.view().state !== 'running') {
    job.checkWanted();
    checkRunnable(job);
    await sleep(job, pollMs);
  }
}

/** A fresh snapshot looks synced at once. Only new blocks on top show that its state is usable. */
async function awaitSync(job: RenewalJob, snapshotHeight: number): Promise<void> {
  let provenMs = 0;
  let stillMs = 0;
  for (;;) {
    await awaitAnswer(job);
    const view = job.daemon.view();
    const chain = job.watch.report();
    job.show('syncing', { detail: chain && heightText(chain.height, chain.epochsBehind) });
    const isProven = chain?.state === 'synced' && chain.height > snapshotHeight && isServing(view);
    provenMs = isProven ? provenMs + pollMs : 0;
    // A fork is reported only once it has lasted an epoch.
    if (provenMs > balancerMs + epochMsOf(view)) return;
    stillMs = isProven || (chain?.state === 'behind' && chain.isMoving) ? 0 : stillMs + pollMs;
    if (stillMs > stillEpochsMax * epochMsOf(view)) {
      const why = chainStateText(chain?.state ?? 'silent');
      throw new AgentError('timeout', `Lotus did not sync from the snapshot: it ${why}`);
    }
    await sleep(job, pollMs);
  }
}

/** Returns on which store Lotus is left, as a sentence. */
async function goBack(job: RenewalJob, { discardsOld }: RenewalNote, why: string): Promise<string> {
  const isUntouched = readRenewalNote(job.repo)?.stage === 'ready';
  if (discardsOld && !isUntouched) {
    await returnToOldStore(job.repo);
    return 'The old chain store was discarded';
  }
  job.show('restoring', { detail: why });
  try {
    // The import may have filled the disk, so that not even the note could be written.
    await job.deleteDownload();
    await returnToOldStore(job.repo);
    await restartFrom(job, ['delete-new', 'put-back']);
    await awaitAnswer(job);
    return 'Lotus runs on its old chain store';
  } catch (thrown) {
    const obstacle = errorText(thrown) === why ? '' : ` (${errorText(thrown)})`;
    return `The old chain store was kept for its next start${obstacle}`;
  }
}

/** Goes on from the note's stage, also after a restart of the agent. Returns why it has failed. */
export async function finishSwitch(job: RenewalJob, note: RenewalNote): Promise<string | null> {
  try {
    if (note.stage === 'delete-new' || note.stage === 'put-back')
      throw new AgentError('stopped', 'the renewal was given up');
    if (note.stage !== 'trial' && note.stage !== 'delete-old') {
      job.show('importing');
      await restartFrom(job, ['ready']);
      await awaitAnswer(job);
      await noteImported(job.repo);
    }
    job.show('syncing');
    if (note.stage !== 'delete-old') await awaitSync(job, note.height);
  } catch (thrown) {
    job.signal.throwIfAborted();
    return `${errorText(thrown)}. ${await goBack(job, note, errorText(thrown))}`;
  }
  return keepNewStore(job.repo).then(
    () => null,
    (thrown: unknown) => `the new chain store works, but the old one is left: ${errorText(thrown)}`,
  );
}

/** Throws while the old store is untouched, and returns any later failure. */
export async function switchStore(
  job: RenewalJob,
  note: Omit<RenewalNote, 'stage'>,
  force: boolean,
): Promise<string | null> {
  let failure: string | null = null;
  async function whileDown(): Promise<void> {
    const wasServing = isServing(job.daemon.view());
    if (wasServing && !force) await checkNotLast(job);
    job.show('importing');
    if (wasServing) await sleep(job, balancerMs);
    // Up to 0.6, members without a vote take no turn. So ask again, having left the service.
    if (wasServing && !force) await checkNotLast(job);
    job.checkWanted();
    await beginReplacing(job.repo, note);
    failure = await finishSwitch(job, { ...note, stage: 'ready' });
  }
  const whileWaiting = (detail: string): void => job.show('waiting', { detail });
  await job.restarts.inTurn('lotus', { reason, whileDown, whileWaiting });
  return failure;
}
