/** Carries out the steps of rules/fetch-steps.ts, which get a snapshot and check it. */
import { mkdir, stat } from 'node:fs/promises';
import { present } from '#base/assert.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import { pause } from '#base/system/deadline.ts';
import { freeBytesOf } from '#base/system/disk-space.ts';
import { blocksPath, storeBytesOf } from '#daemons/lotus/chain-store.ts';
import {
  deleteDownload,
  downloadPath,
  pathOf,
  readSnapshotNote,
  sizeOfFile,
  writeSnapshotNote,
} from './kept-snapshot.ts';
import {
  donorsOf,
  genesisOf,
  isDisputed,
  peersOf,
  type RenewalJob,
  syncedPeersOf,
} from './renewal-job.ts';
import { readBlocksAt } from './renewal-questions.ts';
import type { BranchAnswers } from './rules/branch.ts';
import {
  type FetchEvent,
  type FetchFacts,
  type FetchStep,
  roomFor,
  type startFetch,
  stepFetch,
} from './rules/fetch-steps.ts';
import type { RenewalPlan } from './rules/renewal-plan.ts';
import type { Disks } from './rules/room.ts';
import type { Transfer } from './snapshot-exchange.ts';
import {
  createSnapshotProcess,
  followWork,
  type OnAmount,
  type SnapshotProcess,
} from './snapshot-work.ts';

/** A snapshot that may be imported. */
export interface CheckedSnapshot {
  readonly source: string;
  readonly snapshot: string;
  readonly height: number;
  readonly discardsOld: boolean;
}

async function disksOf({ repo, reserveBytes }: RenewalJob): Promise<Disks> {
  const blocks = blocksPath(repo);
  return {
    repo,
    repoFreeBytes: await freeBytesOf(repo),
    storeFreeBytes: await freeBytesOf(blocks),
    isOneDisk: (await stat(repo)).dev === (await stat(blocks)).dev,
    oldBytes: await storeBytesOf(repo),
    reserveBytes,
  };
}

async function factsOf(job: RenewalJob, { origin }: RenewalPlan): Promise<FetchFacts> {
  const chains = [job.watch.report(), ...peersOf(job)].filter((chain) => chain !== null);
  const heights = chains.map(({ height, epochsBehind }) => height + epochsBehind);
  return {
    bytes: (await sizeOfFile(downloadPath(job.repo))) ?? 0,
    fileBytes: origin.type === 'file' ? await sizeOfFile(origin.location) : null,
    disks: await disksOf(job),
    genesis: genesisOf(job),
    // The lowest, so that one wrong clock makes no snapshot stale.
    tipHeight: heights.length === 0 ? null : Math.min(...heights),
  };
}

async function askForBlocks(job: RenewalJob, height: number): Promise<BranchAnswers> {
  const own = job.watch.report();
  const asked = syncedPeersOf(job).map(async (member) => ({
    name: member.name,
    cids: await job.exchange.blocksAt(member, height),
  }));
  const synced = await Promise.all(asked);
  if (own?.state === 'synced')
    synced.push({ name: 'this node', cids: await readBlocksAt(job.daemon, height, job.signal) });
  return { synced, isDisputed: isDisputed(job) };
}

const whileFetching =
  (job: RenewalJob, { state }: FetchStep): OnAmount =>
  async ({ bytes }) => {
    job.checkWanted();
    job.show('fetching', { bytes, bytesTotal: state.copy?.bytesTotal ?? null });
    const room = roomFor(state, await factsOf(job, state.plan));
    if (room.type === 'refused') throw new AgentError('disk-full', room.why);
  };

async function receive(
  job: RenewalJob,
  step: FetchStep,
  asked: Promise<Transfer>,
): Promise<FetchEvent> {
  const transfer = await asked.catch(asAgentError);
  if (transfer instanceof AgentError) return { type: 'declined', why: transfer.message };
  await transfer(downloadPath(job.repo), whileFetching(job, step));
  return { type: 'received' };
}

async function perform(
  job: RenewalJob,
  step: FetchStep,
  child: SnapshotProcess,
): Promise<FetchEvent> {
  const { action } = step;
  const { copy } = step.state;
  const { exchange, repo } = job;
  switch (action.type) {
    case 'look':
      return { type: 'looked', offers: await exchange.offers(), donors: donorsOf(job) };
    case 'open': {
      const opened = await followWork(child, child.call('open', action), job.checkWanted);
      return { type: 'opened', ...opened };
    }
    case 'download':
      await followWork(child, child.call('download', downloadPath(repo)), whileFetching(job, step));
      return { type: 'received' };
    case 'pull': {
      const { key, version } = present(copy, 'an offer');
      const name = { key, version: present(version, "the offer's version") };
      return receive(job, step, exchange.askForFile(action.member, name));
    }
    case 'export':
      return receive(job, step, exchange.askForExport(action.member));
    case 'verify': {
      const verified = child.call('verify', pathOf(repo, copy));
      const { bytes, ...head } = await followWork(child, verified, (amount) => {
        job.checkWanted();
        job.show('verifying', amount);
      });
      return { type: 'verified', head, unpackedBytes: bytes };
    }
    case 'compare':
      return { type: 'compared', ...(await askForBlocks(job, action.height)) };
    default:
      throw new AgentError('internal', `${action.type} is the last step`);
  }
}

function eventOf(thrown: unknown, { action }: FetchStep): FetchEvent {
  const { code, message: why } = asAgentError(thrown);
  if (code === 'damaged') return { type: 'damaged', why };
  if (code === 'not-found' && action.type === 'open') return { type: 'declined', why };
  return { type: code === 'unavailable' || code === 'timeout' ? 'broken' : 'aborted', why };
}

/** Why the step repeats an action. */
function troubleOf(event: FetchEvent | null): string | null {
  if (event?.type === 'compared') return 'waiting for a synced node to confirm its head';
  return event?.type === 'broken' ? `trying again after "${event.why}"` : null;
}

function show(job: RenewalJob, { state, action }: FetchStep, trouble: string | null): void {
  const source = state.copy === null ? {} : { source: state.copy.source };
  const isChecking = action.type === 'verify' || action.type === 'compare';
  job.show(isChecking ? 'verifying' : 'fetching', { ...source, detail: trouble });
}

async function waitBefore(job: RenewalJob, { pauseMs }: FetchStep): Promise<void> {
  for (let waitedMs = 0; waitedMs < pauseMs; waitedMs += 1000) {
    job.checkWanted();
    await pause(1000, job.signal);
  }
  job.checkWanted();
}

/** `first` makes the first step. Throws why it has failed. */
export async function fetchSnapshot(
  job: RenewalJob,
  plan: RenewalPlan,
  first: typeof startFetch,
): Promise<CheckedSnapshot> {
  const { repo } = job;
  await mkdir(repo, { recursive: true, mode: 0o700 });
  let step = first(plan, readSnapshotNote(repo).copy, await factsOf(job, plan));
  let event: FetchEvent | null = null;
  let child = createSnapshotProcess();
  try {
    for (;;) {
      const { action, state } = step;
      if (step.deletesDownload) await deleteDownload(repo);
      await writeSnapshotNote(repo, { plan, copy: state.copy });
      if (action.type === 'fail') throw new AgentError('conflict', action.why);
      if (action.type === 'switch') {
        const { source } = present(state.copy, 'a snapshot');
        const { height, discardsOld } = action;
        return { source, snapshot: pathOf(repo, state.copy), height, discardsOld };
      }
      show(job, step, troubleOf(event));
      try {
        await waitBefore(job, step);
        event = await perform(job, step, child);
      } catch (thrown) {
        // It may still be writing.
        await child.stop();
        child = createSnapshotProcess();
        event = eventOf(thrown, step);
      }
      job.signal.throwIfAborted();
      step = stepFetch(step, event, await factsOf(job, plan));
    }
  } finally {
    await child.stop();
  }
}
