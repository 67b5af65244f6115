/**
 * Drives pins to `pinned`. Fresh and retried pins have separate lanes, each with its own slots for
 * root lookups and for fetches, so unavailable or failing content never delays available content. A
 * large DAG, which may take hours, moves to a third lane once its root reveals its size. Pins of a
 * single block have a wide lane, so that many share their messages and disk syncs. Failures
 * are retried forever with jittered backoff. The runner is level-triggered: it reads all state from
 * the table, so a lost event costs one tick.
 */

import type { CID } from 'multiformats/cid';
import { backoffMs } from '#base/backoff.ts';
import type { CidText, Ms } from '#base/brand.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import { createSemaphore } from '#base/system/semaphore.ts';
import type { PinState, PinStatus } from '../api.ts';
import { blockKey, parseCid, rawCode } from '../ipld/cid-text.ts';
import { storeError } from '../stores/store-error.ts';
import type { NetworkFallback } from '../transfer/network/network-exchange.ts';
import { completePin } from './complete-pin.ts';
import type { DagFetchDeps, DagFetchOptions } from './dag-fetch.ts';
import { type FetchProgress, fetchDag } from './dag-fetch.ts';
import { traceAndRecord } from './dag-trace.ts';
import { createHoles, type Holes } from './holes.ts';
import { type PinRow, type PinTable, pinStatusOf } from './pin-table.ts';
import type { PushedBlocks } from './pushed-blocks.ts';
import type { SmallPins } from './small-pins.ts';

const lookupsMax = { fresh: 512, tried: 128 };
const fetchesMax = { fresh: 6, tried: 2, large: 2, single: 64 };
/**
 * Limit on large pins running or queued. Others retry later and free their slots for small ones.
 */
const largeMax = 64;
/** A DAG that lacks more bytes than this is large. */
const smallBytesMax = 1024 ** 3;
const progressMsMin: Ms = 250;
const wakeMsMin: Ms = 100;
const wakeMsMax: Ms = 1000;
/** The table is searched for due pins at most this often, so that they start in groups. */
const runsApartMs: Ms = 40;
/** In a crowded lane a failed retry keeps its slot this long, which bounds the rate of retries. */
const failedSlotMs: Ms = 1000;
const backoffMsFirst: Ms = 600;
const pauseMsMax: Ms = 30_000; // short, so that pins resume soon after space is freed
const hurrySpreadMs: Ms = 500;
/** One attempt in this many walks a pin in spite of a lost block, and may mend further damage. */
const fullWalkEvery = 10;

type Lane = 'fresh' | 'tried';
/** What a fetch has learned, and its trace need not find out again. */
type Walked = Pick<DagFetchOptions, 'skipped' | 'leaves' | 'holes'>;

export interface PinRunnerOptions {
  readonly stallMs: Ms;
  readonly backoffMsMax: Ms;
}

export interface PinRunnerDeps extends DagFetchDeps {
  readonly table: PinTable;
  readonly pushed: Pick<PushedBlocks, 'takeSmallFile' | 'adopt' | 'bytes'>;
  readonly smallPins: Pick<SmallPins, 'underWay'>;
  /** Adds the IPFS network to the sources of one attempt. @default it is not added */
  readonly withFallback?: NetworkFallback | undefined;
  /** Attempts wait meanwhile, or each would fail, and its copy would look lost. */
  readonly isStoreStarting?: () => boolean;
  readonly wallMs: () => Ms;
  readonly random: () => number;
  readonly onChange: (status: PinStatus) => void;
  /** Drops the partial blocks of a pin that does not fit on the disk. */
  readonly discard: (gcLease: number) => Promise<void>;
}

export interface PinRunner {
  readonly holes: Holes;
  pin(cids: readonly CidText[]): void;
  /** Ends the pin's attempt, if there is one, and starts none until `work` has ended. */
  exclusively<T>(cid: CidText, work: () => Promise<T>): Promise<T>;
  /** Retries unavailable pins soon, for example because a provider appeared. */
  hurry(): void;
  /** How far a running fetch has got. The table has that only when the attempt ends. */
  progressOf(cid: CidText): (FetchProgress & Pick<PinStatus, 'source'>) | undefined;
  kick(): void;
  stop(): Promise<void>;
}

interface Job {
  readonly row: PinRow;
  readonly abort: AbortController;
  done: Promise<void>;
  progress: FetchProgress;
  source?: string | undefined;
  state: PinState;
  sinceMs: Ms;
  reportedMs: Ms;
}

interface Saved {
  readonly attempts: number;
  readonly error?: AgentError;
  /** How long the next try is put off. @default 0 */
  readonly waitMs?: Ms;
}

export function createPinRunner(deps: PinRunnerDeps, options: PinRunnerOptions): PinRunner {
  const { table, store, verifiedBlocks, smallPins, wallMs } = deps;
  const jobs = new Map<CidText, Job>();
  const holes = createHoles();
  const claims = new Map<CidText, Promise<unknown>>();
  const running = { fresh: 0, tried: 0 };
  const fetchLanes = {
    fresh: createSemaphore(fetchesMax.fresh),
    tried: createSemaphore(fetchesMax.tried),
    large: createSemaphore(fetchesMax.large),
    single: createSemaphore(fetchesMax.single),
  };
  let large = 0;
  let timer: NodeJS.Timeout | null = null;
  /** Pauses all attempts after the result of one could not be written to the table. */
  let pauseTimer: NodeJS.Timeout | null = null;
  let pausesInRow = 0;
  let stopped = false;

  const isCrowded = (): boolean => running.tried > lookupsMax.tried / 2;
  const spread = (ms: Ms): Ms => ms * (0.5 + deps.random());
  const retryMs = (failures: number, maxMs: Ms): Ms =>
    spread(backoffMs({ firstMs: backoffMsFirst, maxMs }, failures));

  function report(job: Job, attempts: number, lastError: string | null): void {
    job.reportedMs = wallMs();
    const { cid } = job.row;
    const { state, sinceMs } = job;
    deps.onChange({ cid, state, sinceMs, attempts, ...progressOf(job), lastError });
  }

  function save(job: Job, state: PinState, { attempts, error, waitMs = 0 }: Saved): void {
    job.state = state;
    if (state !== 'fetching') job.source = undefined;
    job.sinceMs = wallMs();
    const nextTryMs = waitMs === 0 ? 0 : job.sinceMs + waitMs;
    const lastError = error === undefined ? null : `${error.code}: ${error.message}`;
    table.update(job.row.id, {
      state,
      sinceMs: job.sinceMs,
      attempts,
      nextTryMs,
      ...job.progress,
      lastError,
    });
    // Thousands of pins that nobody has would otherwise flood the holder and the leader for ever.
    const isRepeat = state === 'unavailable' && job.row.state === state && job.reportedMs === 0;
    if (!(isRepeat && isCrowded())) report(job, attempts, lastError);
  }

  function begin(job: Job): void {
    job.state = 'fetching';
    job.sinceMs = wallMs();
    report(job, job.row.attempts, null);
  }

  function record({ row, abort }: Job, root: CID, walked?: Walked): Promise<void> {
    const how = { gcLease: row.id, ...walked, signal: abort.signal };
    return traceAndRecord(deps, root, how, async (trace) => {
      if (trace.broken.length === 0) return completePin(deps, row.id, trace, wallMs());
      await table.keepAroundHoles(row.id, trace);
      holes.restStored(row.cid);
      throw new AgentError('unavailable', 'no provider has the damaged files that it inherits');
    });
  }

  async function storeSmallFile(job: Job, root: CID, bytes: Uint8Array): Promise<void> {
    await verifiedBlocks.put(job.row.id, blockKey(root), bytes);
    await store.flush(job.row.id);
    await record(job, root);
  }

  function isLostFirst({ attempts }: PinRow): boolean {
    // A pull may find the block at peers that only kubo has.
    if (attempts === 0 && store.pull !== undefined) return false;
    return (attempts + 1) % fullWalkEvery > 0 && table.anyLostBlock() !== null;
  }

  /** Returns false if the pin was put off. */
  async function fetchAll(job: Job, root: CID): Promise<boolean> {
    const { row, abort } = job;
    function onSource(source: string): void {
      const isNews = source !== job.source;
      job.source = source;
      if (isNews) report(job, row.attempts, job.state === row.state ? row.lastError : null);
    }
    const exchange = deps.withFallback?.(deps.exchange, root, onSource) ?? deps.exchange;
    const here = store.has(blockKey(root)) || store.adopt(row.id, blockKey(root));
    const session = here ? { peers: new Set<string>() } : await exchange.lookup(root, abort.signal);
    const fetchUpTo = async (bytesMax: number): Promise<boolean> => {
      abort.signal.throwIfAborted();
      // A restart treats `fetching` like `queued`, so a single block is not worth the write.
      if (root.code === rawCode) begin(job);
      else save(job, 'fetching', row);
      const walked: Walked = {
        skipped: new Set(),
        leaves: new Set(),
        holes: holes.toSkip(row.cid),
      };
      const isWhole = await fetchDag({ ...deps, exchange }, root, {
        ...walked,
        bytesMax,
        isLostFirst: isLostFirst(row),
        gcLease: row.id,
        session,
        stallMs: options.stallMs,
        signal: abort.signal,
        onProgress: (progress) => {
          job.progress = progress;
          if (wallMs() - job.reportedMs >= progressMsMin) report(job, row.attempts, null);
        },
      });
      if (isWhole) await record(job, root, walked);
      return isWhole;
    };
    const lane = fetchLanes[root.code === rawCode && row.attempts === 0 ? 'single' : laneOf(row)];
    if (!(await lane.run(() => fetchUpTo(smallBytesMax), abort.signal))) {
      const { attempts } = row;
      const isLater = large >= largeMax;
      save(job, 'queued', { attempts, waitMs: isLater ? spread(options.backoffMsMax) : 0 });
      if (isLater) return false;
      large += 1;
      await fetchLanes.large
        .run(() => fetchUpTo(Infinity), abort.signal)
        .finally(() => {
          large -= 1;
        });
    }
    return true;
  }

  async function complete(job: Job): Promise<void> {
    const { row } = job;
    const root = parseCid(row.cid, 'cid');
    const key = blockKey(root);
    const file = root.code === rawCode ? deps.pushed.takeSmallFile(key) : null;
    if (file !== null) await storeSmallFile(job, root, file);
    else if (!(await fetchAll(job, root))) return;
    store.endGcLease(row.id);
    holes.forget(row.cid);
    const done = table.find(row.cid);
    if (done !== null) deps.onChange(pinStatusOf(done));
  }

  async function attempt(job: Job): Promise<void> {
    try {
      await complete(job);
    } catch (thrown) {
      if (job.abort.signal.aborted) return; // unpinned or stopping; the table decides the rest
      const error = storeError(thrown);
      if (error.code === 'disk-full') await deps.discard(job.row.id);
      const state = error.code === 'unavailable' ? 'unavailable' : 'failed';
      const attempts = job.row.attempts + 1;
      save(job, state, { attempts, error, waitMs: retryMs(attempts, options.backoffMsMax) });
    }
  }

  function launch(row: PinRow, lane: Lane): void {
    const { sinceMs, bytesDone, bytesTotal, blocks, state } = row;
    const progress = { bytesDone, bytesTotal, blocks };
    const abort = new AbortController();
    const done = Promise.resolve();
    const job: Job = { row, abort, done, progress, state, sinceMs, reportedMs: 0 };
    running[lane] += 1;
    jobs.set(row.cid, job);
    job.done = attempt(job).then(
      () => {
        pausesInRow = 0;
        leave(job, lane);
      },
      (thrown: unknown) => {
        job.state = 'failed';
        report(job, row.attempts + 1, asAgentError(thrown).message);
        startPause();
        leave(job, lane);
      },
    );
  }

  /** Pauses the runner. The table cannot be written, so the failed pin still appears due. */
  function startPause(): void {
    if (stopped || pauseTimer !== null) return;
    pausesInRow += 1;
    pauseTimer = setTimeout(
      () => {
        pauseTimer = null;
        kick();
      },
      retryMs(pausesInRow, pauseMsMax),
    );
  }

  function leave(job: Job, lane: Lane): void {
    const free = (): void => {
      running[lane] -= 1;
      kick();
    };
    jobs.delete(job.row.cid);
    if (lane === 'tried' && isCrowded() && job.state === 'unavailable')
      setTimeout(free, failedSlotMs).unref();
    else free();
  }

  /** A new pin need not wait for the next search of the table, unless others may be waiting too. */
  const mayBeginNow = ({ cid, state, attempts, bytesDone }: PinRow): boolean =>
    state === 'queued' &&
    attempts + bytesDone === 0 &&
    running.fresh < lookupsMax.fresh / 2 &&
    pauseTimer === null &&
    !stopped &&
    !deps.isStoreStarting?.() &&
    !claims.has(cid);

  function fill(lane: Lane): void {
    const freeSlots = lookupsMax[lane] - running[lane];
    if (freeSlots <= 0) return;
    // Rows under way are still due by the table, so ask for that many more.
    for (const cid of table.due(lane, wallMs(), freeSlots + running[lane])) {
      if (running[lane] >= lookupsMax[lane]) return;
      const row = jobs.has(cid) || claims.has(cid) ? null : table.find(cid);
      if (row !== null) launch(row, lane);
    }
  }

  function run(): void {
    timer = null;
    if (stopped || pauseTimer !== null) return;
    table.endWaits(wallMs(), options.backoffMsMax * 1.5);
    if (!deps.isStoreStarting?.()) {
      fill('fresh');
      fill('tried');
    }
    const dueMs = table.nextDueMs();
    if (dueMs === null) return;
    // A due pin that found no slot waits for one to end, which kicks.
    const waitMs = dueMs - wallMs();
    timer = setTimeout(run, waitMs <= 0 ? wakeMsMin : Math.min(wakeMsMax, Math.max(20, waitMs)));
  }

  let kicked = false;
  let kickedMs = -Infinity;
  function kick(): void {
    if (kicked || stopped) return;
    kicked = true;
    const runNow = (): void => {
      kicked = false;
      kickedMs = performance.now();
      if (timer !== null) clearTimeout(timer);
      run();
    };
    const waitMs = kickedMs + runsApartMs - performance.now();
    if (waitMs > 0) setTimeout(runNow, waitMs);
    else setImmediate(runNow);
  }

  async function exclusively<T>(cid: CidText, work: () => Promise<T>): Promise<T> {
    const before = claims.get(cid);
    let isSettled = false;
    const claim = (async () => {
      await before?.catch(() => undefined); // its own caller gets the error
      await smallPins.underWay(cid);
      const job = jobs.get(cid);
      job?.abort.abort(new Error('the pin is being changed'));
      await job?.done;
      const result = await work();
      isSettled = (table.stateOf(cid) ?? 'pinned') === 'pinned';
      return result;
    })();
    claims.set(cid, claim);
    try {
      return await claim;
    } finally {
      if (claims.get(cid) === claim) claims.delete(cid);
      if (!isSettled) kick();
    }
  }

  function queue(cids: readonly CidText[]): void {
    for (const row of table.ensure(cids, wallMs())) {
      if (jobs.has(row.cid)) continue;
      deps.onChange(pinStatusOf(row));
      if (mayBeginNow(row)) launch(row, 'fresh');
    }
    kick();
  }

  return {
    holes,
    pin: queue,
    exclusively,
    hurry: () => {
      table.hurry(wallMs(), hurrySpreadMs);
      kick();
    },
    progressOf: (cid) => {
      const job = jobs.get(cid);
      return job && progressOf(job);
    },
    kick,
    stop: async () => {
      stopped = true;
      if (timer !== null) clearTimeout(timer);
      if (pauseTimer !== null) clearTimeout(pauseTimer);
      for (const job of jobs.values()) job.abort.abort(new Error('content is stopping'));
      await Promise.all([...jobs.values()].map((job) => job.done));
    },
  };
}

const progressOf = ({ progress, source }: Job) => ({ ...progress, ...(source && { source }) });

const laneOf = (row: PinRow): Lane => (row.attempts === 0 ? 'fresh' : 'tried');
