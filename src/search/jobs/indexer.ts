/**
 * Runs the jobs that the log assigns to this node. A job that fails goes back to the queue with a
 * delay. One that is interrupted, by an election, a pause or a full disk, stays and resumes
 * from its cursor. The job of a removed pin only deletes rows, and never waits for disk space.
 */
import { setTimeout as wait } from 'node:timers/promises';
import { type Backoff, backoffMs } from '#base/backoff.ts';
import type { CidText, Ms, PeerId } from '#base/brand.ts';
import { AgentError, asAgentError, type ErrorCode } from '#base/error.ts';
import { createSemaphore } from '#base/system/semaphore.ts';
import type { Command, CommandResult } from '#base/wire/cluster/command.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import type { Embedder } from '../embed/embedder.ts';
import type { Extractor } from '../extract/extractor.ts';
import type { PackReader } from '../packs/pack-reader.ts';
import type { PackStore } from '../packs/pack-store.ts';
import { cidIn, type IndexingStage, idOf, putRow, type Row, removeRow } from '../plan/rows.ts';
import type { DiskRoom, ResultStore } from './disk-room.ts';
import { createJobLog } from './job-log.ts';
import { pinsShowing } from './layer-rows.ts';
import { runPackJob } from './pack-job.ts';
import { packWriterOf } from './pin-packs.ts';
import { runRemovalJob } from './removal-job.ts';
import type { RowReader } from './row-reader.ts';
import { runTextJob } from './text-job.ts';
import { runVectorJob } from './vector-job.ts';
import type { ContentSource } from './version-trees.ts';

export interface IndexerDeps {
  readonly self: PeerId;
  readonly reader: RowReader;
  readonly content: ContentSource & {
    /** Returns the CIDs that are stored here completely. */
    held(cids: readonly CidText[]): Promise<readonly CidText[]>;
  };
  readonly packs: PackReader;
  readonly packStore: PackStore;
  /** Whether the index takes a version as its difference to another. */
  readonly mayLayer: boolean;
  readonly extractor: Extractor;
  readonly embedder: Embedder;
  readonly room: DiskRoom;
  readonly isPaused: () => boolean;
  readonly wallMs: () => Ms;
  readonly propose: (command: Command) => Promise<CommandResult>;
  /** Another round should run. */
  readonly onChange: () => void;
  readonly onGaveUp: (cid: CidText, error: string) => void;
}

export interface Indexer {
  /** Starts the jobs for which there is room. */
  round(): Promise<void>;
  /** Resolves once the running jobs have noticed. */
  stop(): Promise<void>;
}

const runningMax: Readonly<Record<IndexingStage, number>> = { text: 16, vectors: 2, pack: 2 };
const attemptsMax = 6;
/** A job gives way to others if its content has not arrived here by then. */
const contentWaitMs: Ms = 10_000;
const roomCheckMs: Ms = 500;
const retries: Backoff = { firstMs: 2000, maxMs: 120_000 };

/** Thrown when results cannot be committed now. The job itself is not at fault. */
class Interrupted extends Error {}

/** These errors come with an election or a stop, and the next round repeats the work. */
export const passingCodes: ReadonlySet<ErrorCode> = new Set([
  'not-leader',
  'no-quorum',
  'outcome-unknown',
  'stopped',
]);

const isRemoval = (job: Row<'job'>, pin: PinRecord | null): boolean =>
  job.value.stage === 'text' && pin === null;

export function createIndexer(deps: IndexerDeps): Indexer {
  const { reader, embedder } = deps;
  const running = new Map<CidText, { stage: IndexingStage; done: Promise<void> }>();
  /** The jobs that are ready to start, and since when the others have waited for content. */
  let ready: { job: Row<'job'>; pin: PinRecord | null }[] = [];
  let waitingSince = new Map<CidText, Ms>();
  const ended = new Set<CidText>();
  const largeJobs = createSemaphore(1);
  let isStopped = false;

  async function propose(command: Command): Promise<CommandResult> {
    if (isStopped || deps.isPaused()) throw new Interrupted();
    const result = await deps.propose(command).catch(() => null);
    if (!result?.ok) throw new Interrupted();
    return result;
  }

  async function withRoom<T>(
    characters: number,
    store: ResultStore,
    write: () => Promise<T>,
  ): Promise<T> {
    for (; !isStopped && !deps.isPaused(); await wait(roomCheckMs)) {
      const answer = await deps.room.take(characters, store);
      if (answer === 'granted') return write();
      if (answer === 'refused') break;
    }
    // The jobs that are ready would be refused as well.
    ready = ready.filter(({ job, pin }) => isRemoval(job, pin));
    throw new Interrupted();
  }

  const proposeWithRoom = (command: Command, characters: number): Promise<CommandResult> =>
    withRoom(characters, 'log', () => propose(command));

  /** A pack that cannot be stored is not the fault of its source, so the job never gives up. */
  const storeWithRoom = <T>(characters: number, store: () => Promise<T>): Promise<T> =>
    withRoom(characters, 'pack', () =>
      store().catch((thrown: unknown) => {
        const { code, message } = asAgentError(thrown);
        if (isStopped || passingCodes.has(code)) throw new Interrupted();
        throw new AgentError('overloaded', `its results were not stored: ${message}`);
      }),
    );

  /** Only reading can fail for good. Missing content and a missing model are waited for. */
  async function giveBack(job: Row<'job'>, error: string, mayGiveUp: boolean): Promise<void> {
    const cid = cidIn(job.key);
    const attempts = job.value.attempts + 1;
    const notBeforeMs = deps.wallMs() + backoffMs(retries, attempts);
    const givesUp = mayGiveUp && attempts >= attemptsMax;
    const next = givesUp
      ? putRow('failed', idOf(cid, 0), { path: '', error })
      : putRow(job.value.stage === 'vectors' ? 'embed' : 'queue', cid, {
          attempts,
          notBeforeMs,
          error,
        });
    const [current] = await reader.rows('job', [cid]);
    if (current?.value.node !== deps.self || current.value.stage !== job.value.stage) return;
    const [marker] = await reader.rows('pin', [cid]);
    // A pin that cannot be indexed again keeps what it has.
    const keepsRows = givesUp && marker?.value.hasText === true;
    const ended = removeRow('job', job.key, current.version);
    await propose({ type: 'batch', commands: keepsRows ? [ended] : [ended, next] });
    if (givesUp) deps.onGaveUp(cid, error);
  }

  async function run(job: Row<'job'>, pin: PinRecord | null): Promise<void> {
    const log = createJobLog(job, isRemoval(job, pin) ? propose : proposeWithRoom);
    const isText = job.value.stage === 'text';
    // The packs of a removed base get the copies of a version that shows them.
    const source = pin ?? (await pinsShowing(reader, log.cid))[0] ?? null;
    const writePack =
      source && packWriterOf(deps.packStore, { ...source, cid: log.cid }, storeWithRoom);
    const { model } = embedder;
    try {
      if (isText && pin === null) {
        const hasRoom = writePack !== null && (await deps.room.whyWaiting()) === null;
        const how = { readPack: deps.packStore.read, writePack: hasRoom ? writePack : null };
        await runRemovalJob({ reader, ...how, embeds: model !== null }, log);
      } else if (source === null || writePack === null) await log.finish();
      else if (isText) await runTextJob({ ...deps, model, largeJobs, writePack }, log, source.name);
      else if (job.value.stage === 'vectors') await runVectorJob({ ...deps, writePack }, log);
      else await runPackJob(reader, log, writePack);
    } catch (thrown) {
      if (thrown instanceof Interrupted) return;
      const { code, message } = asAgentError(thrown);
      await giveBack(job, message.slice(0, 1000), isText && code !== 'overloaded');
    }
  }

  function track(job: Row<'job'>, work: Promise<void>): void {
    const cid = cidIn(job.key);
    const done = work
      // The job is still assigned, so a later round runs it again.
      .catch(() => undefined)
      .then(() => {
        running.delete(cid);
        ended.add(cid);
        startReady();
        deps.onChange();
      });
    running.set(cid, { stage: job.value.stage, done });
  }

  function startReady(): void {
    if (isStopped || deps.isPaused()) return;
    const load = (stage: IndexingStage) =>
      [...running.values()].filter((job) => job.stage === stage).length;
    ready = ready.filter(({ job, pin }) => {
      const { stage } = job.value;
      const starts =
        load(stage) < runningMax[stage] && (stage !== 'vectors' || embedder.isUsable());
      if (starts) track(job, run(job, pin));
      return !starts;
    });
  }

  async function round(): Promise<void> {
    if (deps.isPaused() || (await reader.counts()).job === 0) return;
    ended.clear();
    const { entries } = await reader.list('job', { limit: 1000 });
    const mine = entries.filter(({ value }) => value.node === deps.self);
    const cids = mine.map(({ key }) => cidIn(key));
    const pins = await reader.pins(cids);
    const held = new Set(cids.length === 0 ? [] : await deps.content.held(cids));
    const hasRoom = (await deps.room.whyWaiting()) === null;
    const waited = waitingSince;
    ready = [];
    waitingSince = new Map();
    for (const [at, job] of mine.entries()) {
      const cid = cidIn(job.key);
      const pin = pins[at] ?? null;
      // A job that ran while the rows were read may have changed its row since.
      if (running.has(cid) || ended.has(cid)) continue;
      if (!hasRoom && !isRemoval(job, pin)) continue;
      const isComing = pin?.allocation.peers.includes(deps.self) === true && !held.has(cid);
      const sinceMs = waited.get(cid) ?? performance.now();
      if (job.value.stage !== 'text' || !isComing) ready.push({ job, pin });
      else if (performance.now() - sinceMs < contentWaitMs) waitingSince.set(cid, sinceMs);
      else track(job, giveBack(job, 'its content has not arrived yet', false));
    }
    startReady();
    if (waitingSince.size > 0) deps.onChange();
  }

  return {
    round,
    stop: async () => {
      isStopped = true;
      await Promise.all([...running.values()].map(({ done }) => done));
    },
  };
}
