/** Takes the orders to renew this node's chain store, runs one at a time, and reports on it. */
import { rm } from 'node:fs/promises';
import type { Ms } from '../../base/brand.ts';
import { AgentError, errorText } from '../../base/error.ts';
import type { DaemonView, Renewal } from '../../daemons/api.ts';
import {
  checkReplaceable,
  readRenewalNote,
  returnToOldStore,
} from '../../daemons/lotus/chain-store.ts';
import { programOf } from '../../daemons/lotus/launch.ts';
import { programsIn } from '../../daemons/lotus/node-folder.ts';
import { isServing } from '../../daemons/readiness.ts';
import { atMost } from '../../system/deadline.ts';
import { createMutex } from '../../system/mutex.ts';
import type { RenewalOrder } from '../../wire/daemon-message.ts';
import type { RenewalDeps, RenewalJob } from './renewal-job.ts';
import { checkSource, downloadPath, getSnapshot } from './snapshot-source.ts';
import { checkNotLast, finishSwitch, switchStore } from './store-switch.ts';

const stopMsMax: Ms = 3000;
const resumeEveryMs: Ms = 10_000;
const noProgress = { bytes: null, bytesTotal: null, detail: null };

export interface Renewals {
  /** Resolves once the renewal has begun. Throws if it is refused. */
  begin(order: RenewalOrder): Promise<void>;
  /** Takes up a renewal that an earlier agent or a failure has left unfinished. */
  resume(): Promise<void>;
  /** Call it after the signal has aborted. */
  stop(): Promise<void>;
}

function checkRenewable({ mode, desired, binary, folder, lastFailure, state }: DaemonView): void {
  if (mode === 'external')
    throw new AgentError(
      'daemon-external',
      'Lotus is external, so the agent leaves its files alone',
    );
  if (programOf(binary ?? '') === 'forest' || programsIn(folder ?? '').join() === 'forest')
    throw new AgentError(
      'conflict',
      'only Lotus can be renewed; for Forest, set daemons.lotus.snapshot and restart it',
    );
  if (desired === 'stopped')
    throw new AgentError(
      'conflict',
      "Lotus was stopped on purpose; run 'daemon start lotus' first",
    );
  if (state !== 'running' && lastFailure?.cause === 'repo-locked')
    throw new AgentError('conflict', `another process uses ${folder}; end it first`);
}

export function createRenewals(deps: RenewalDeps, onChange: (renewal: Renewal) => void): Renewals {
  const { daemon, signal } = deps;
  const repo = daemon.view().folder ?? '';
  const exclusive = createMutex();
  let shown: Pick<Renewal, 'startedAt' | 'source'> = { startedAt: '', source: '' };
  let running: Promise<unknown> | null = null;
  /** When the last renewal of this agent ended. */
  let endedMs: Ms | null = null;
  let mayBeUnfinished = daemon.view().mode === 'managed';

  const job: RenewalJob = {
    ...deps,
    repo,
    show: (step, more) => {
      shown = { ...shown, source: more?.source ?? shown.source };
      onChange({ ...shown, step, ...noProgress, ...more });
    },
    checkWanted: () => {
      signal.throwIfAborted();
      if (daemon.view().desired === 'stopped')
        throw new AgentError('stopped', 'an operator has stopped Lotus');
    },
    deleteDownload: () => rm(downloadPath(repo), { force: true }),
  };

  async function deleteUnusedDownload(): Promise<void> {
    if (readRenewalNote(repo) === null) await job.deleteDownload();
  }

  /** `work` returns or throws why it has failed. */
  async function follow(work: Promise<string | null>): Promise<void> {
    const failure = await work.catch(
      (thrown: unknown) => `${errorText(thrown)}. The chain store is unchanged`,
    );
    // `resume` tries again, and reports an error.
    await deleteUnusedDownload().catch(() => undefined);
    running = null;
    endedMs = performance.now();
    mayBeUnfinished = true;
    if (!signal.aborted) job.show(failure === null ? 'done' : 'failed', { detail: failure });
  }

  async function begin(order: RenewalOrder): Promise<void> {
    checkRenewable(daemon.view());
    if (running !== null || readRenewalNote(repo)?.discardsOld === false)
      throw new AgentError('conflict', "a renewal is under way; 'daemon status lotus' shows it");
    await checkReplaceable(repo);
    const source = await checkSource(job, order.from);
    if (isServing(daemon.view()) && !order.force) await checkNotLast(job);
    if (!order.confirm)
      throw new AgentError(
        'needs-confirmation',
        'a renewal replaces the chain store, and deletes all chain history that the snapshot lacks',
      );
    const startedAt = new Date().toISOString();
    shown = { startedAt, source };
    job.show(source.startsWith('/') ? 'verifying' : 'fetching');
    const got = getSnapshot(job, order);
    running = follow(got.then((note) => switchStore(job, { ...note, startedAt }, order.force)));
  }

  async function resume(): Promise<void> {
    if (running !== null || !mayBeUnfinished) return;
    // The checks that allowed this renewal are old, and nothing has moved yet.
    if (readRenewalNote(repo)?.stage === 'ready') await returnToOldStore(repo);
    const note = readRenewalNote(repo);
    mayBeUnfinished = note !== null;
    if (note === null) return job.deleteDownload();
    const isRested = performance.now() - (endedMs ?? 0) > resumeEveryMs;
    if (endedMs !== null && !(isRested && daemon.view().state === 'running')) return;
    shown = { startedAt: note.startedAt, source: note.source };
    running = follow(finishSwitch(job, note));
  }

  return {
    begin: (order) => exclusive(() => begin(order)),
    resume: () => exclusive(resume),
    stop: () => atMost(stopMsMax, running ?? Promise.resolve()),
  };
}
