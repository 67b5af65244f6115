/** Takes the orders to renew this node's chain store, runs one at a time, and reports on it. */
import { hash } from 'node:crypto';
import { realpath } from 'node:fs/promises';
import type { Ms } from '#base/brand.ts';
import { AgentError, errorText } from '#base/error.ts';
import { atMost } from '#base/system/deadline.ts';
import { freeBytesOf } from '#base/system/disk-space.ts';
import { createMutex } from '#base/system/mutex.ts';
import type { RenewalOrder } from '#base/wire/fleet/daemon-message.ts';
import { sizeOf } from '#base/words.ts';
import type { DaemonView, Renewal } from '#daemons/api.ts';
import { checkReplaceable, readRenewalNote, returnToOldStore } from '#daemons/lotus/chain-store.ts';
import { programOf } from '#daemons/lotus/launch.ts';
import { programsIn } from '#daemons/lotus/node-folder.ts';
import { isServing } from '#daemons/readiness.ts';
import {
  downloadPath,
  forgetSnapshot,
  readSnapshotNote,
  sizeOfFile,
  unusedMsOf,
  writeSnapshotNote,
} from './kept-snapshot.ts';
import {
  donorsOf,
  genesisOf,
  isDisputed,
  type RenewalDeps,
  type RenewalJob,
  syncedPeersOf,
} from './renewal-job.ts';
import { disputeText } from './rules/branch.ts';
import { resumeFetch, startFetch } from './rules/fetch-steps.ts';
import {
  chooseOrigin,
  confirmationError,
  originText,
  type RenewalPlan,
} from './rules/renewal-plan.ts';
import { copyLastsMs, isDispensable, offerOf } from './rules/snapshot-copy.ts';
import type { SnapshotName } from './snapshot-exchange.ts';
import { fetchSnapshot } from './snapshot-fetch.ts';
import { finishSwitch, lastNodeError, type RenewalEnd, switchStore } from './store-switch.ts';

const stopMsMax: Ms = 3000;
const resumeEveryMs: Ms = 10_000;
const noProgress = { bytes: null, bytesTotal: null, detail: null };

export interface Renewals {
  /** Resolves once the renewal has begun. Throws if it is refused. */
  begin(order: RenewalOrder): Promise<void>;
  /** Takes up a renewal that was left unfinished, or deletes a snapshot that is of no use. */
  resume(): Promise<void>;
  /** Deletes this snapshot if it is kept only for the round. */
  release(name: SnapshotName): Promise<void>;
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

async function checkFile({ repo, exchange }: RenewalJob, path: string, key: string): Promise<void> {
  if ((await sizeOfFile(path)) === null) {
    if ((await exchange.offers()).some((offer) => offer.key === key)) return;
    throw new AgentError('not-found', `the agent finds no regular file ${path} on its machine`);
  }
  if ((await realpath(path)) === (await realpath(downloadPath(repo)).catch(() => null)))
    throw new AgentError(
      'conflict',
      `${path} is the agent's own download; repeat the order that fetched it, or move it`,
    );
}

/** Throws if the order is refused, or has yet to be confirmed. */
async function planOf(job: RenewalJob, order: RenewalOrder): Promise<RenewalPlan> {
  const [donor] = donorsOf(job);
  const facts = {
    setting: job.snapshotSetting,
    genesis: genesisOf(job),
    hasDonor: donor !== undefined,
    hasSyncedNode: job.watch.report()?.state === 'synced' || syncedPeersOf(job).length > 0,
  };
  const origin = chooseOrigin(order, facts);
  const key = hash('sha256', origin.type === 'export' ? '' : origin.location).slice(0, 32);
  if (origin.type === 'file') await checkFile(job, origin.location, key);
  const isLastSynced =
    isServing(job.daemon.view()) && (await job.members.isLastServing(job.watch.genesis()));
  if (isLastSynced && !order.force) throw lastNodeError();
  if (!facts.hasSyncedNode && isDisputed(job) && !order.force)
    throw new AgentError('conflict', `${disputeText}; --force renews anyway`);
  if (!order.confirm) throw confirmationError(originText(origin), facts);
  return {
    startedAt: new Date().toISOString(),
    origin,
    key,
    takesAny: origin.type === 'export' && !order.fromMember,
    force: order.force,
    isLastSynced,
    discardOld: order.discardOld,
    keep: order.keep ?? false,
    genesis: facts.genesis,
    hadSyncedNode: facts.hasSyncedNode,
  };
}

export function createRenewals(deps: RenewalDeps, onChange: (renewal: Renewal) => void): Renewals {
  const { daemon, signal, reserveBytes } = deps;
  const repo = daemon.view().folder ?? '';
  const exclusive = createMutex();
  let shown: Pick<Renewal, 'startedAt' | 'source'> = { startedAt: '', source: '' };
  let running: Promise<unknown> | null = null;
  /** When the last renewal of this agent ended. */
  let endedMs: Ms | null = null;
  let mayHaveNotes = daemon.view().mode === 'managed';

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
  };

  /** Drops the plan of a renewal that has ended. Returns the size of the download that stays. */
  async function tidyUp(): Promise<number> {
    // An import may be reading the snapshot, or be due.
    if (readRenewalNote(repo) !== null) return 0;
    const { plan, copy } = readSnapshotNote(repo);
    const bytes = (await sizeOfFile(downloadPath(repo))) ?? 0;
    const isOfUse = copy !== null && (bytes > 0 || copy.path !== null);
    const freeBytes = bytes > 0 ? await freeBytesOf(repo) : Number.POSITIVE_INFINITY;
    if (!isOfUse || isDispensable({ unusedMs: await unusedMsOf(repo), freeBytes, reserveBytes })) {
      await forgetSnapshot(repo);
      mayHaveNotes = false;
      return 0;
    }
    if (plan !== null) await writeSnapshotNote(repo, { plan: null, copy });
    return bytes;
  }

  async function reportOutcome(work: Promise<RenewalEnd>): Promise<void> {
    const { step, detail } = await work.catch(
      (thrown: unknown): RenewalEnd => ({
        step: 'failed',
        detail: `${errorText(thrown)}. The chain store is unchanged`,
      }),
    );
    if (signal.aborted) return;
    // `resume` tries again, and reports an error.
    const bytes = await tidyUp().catch(() => 0);
    const kept =
      step === 'failed' && bytes > 0 ? `. The download (${sizeOf(bytes)}) is kept for a day` : '';
    running = null;
    endedMs = performance.now();
    mayHaveNotes = true;
    job.show(step, { detail: detail && `${detail}${kept}` });
  }

  function run(plan: RenewalPlan, first: typeof startFetch): void {
    const { startedAt, origin } = plan;
    const donor = origin.type === 'export' ? donorsOf(job)[0] : undefined;
    shown = { startedAt, source: donor ?? originText(origin) };
    job.show(origin.type === 'file' ? 'verifying' : 'fetching');
    async function renew(): Promise<RenewalEnd> {
      // After a restart of the agent, the configuration may be another.
      checkRenewable(daemon.view());
      const checked = await fetchSnapshot(job, plan, first);
      return switchStore(job, { ...checked, startedAt }, plan.force);
    }
    running = reportOutcome(renew());
  }

  async function begin(order: RenewalOrder): Promise<void> {
    checkRenewable(daemon.view());
    if (running !== null || readRenewalNote(repo)?.discardsOld === false)
      throw new AgentError('conflict', "a renewal is under way; 'daemon status lotus' shows it");
    await checkReplaceable(repo);
    const plan = await planOf(job, order);
    // An order that is acknowledged outlasts a restart.
    await writeSnapshotNote(repo, { plan, copy: readSnapshotNote(repo).copy });
    run(plan, startFetch);
  }

  async function resume(): Promise<void> {
    if (running !== null || !mayHaveNotes) return;
    // The checks that allowed this switch are old, and nothing has moved yet.
    if (readRenewalNote(repo)?.stage === 'ready') await returnToOldStore(repo);
    const note = readRenewalNote(repo);
    if (note === null) {
      const { plan } = readSnapshotNote(repo);
      const isDue = plan !== null && endedMs === null && (await unusedMsOf(repo)) <= copyLastsMs;
      if (isDue) run(plan, resumeFetch);
      else await tidyUp();
      return;
    }
    const isRetryDue = performance.now() - (endedMs ?? 0) > resumeEveryMs;
    if (endedMs !== null && !(isRetryDue && daemon.view().state === 'running')) return;
    shown = { startedAt: note.startedAt, source: note.source };
    running = reportOutcome(finishSwitch(job, note));
  }

  async function release({ key, version }: SnapshotName): Promise<void> {
    const { plan, copy } = readSnapshotNote(repo);
    const offer = running === null && plan === null && copy?.status === 'spare' && offerOf(copy);
    if (offer && offer.key === key && offer.version === version) await forgetSnapshot(repo);
  }

  return {
    begin: (order) => exclusive(() => begin(order)),
    resume: () => exclusive(resume),
    release: (name) => exclusive(() => release(name)),
    stop: () => atMost(stopMsMax, running ?? Promise.resolve()),
  };
}
