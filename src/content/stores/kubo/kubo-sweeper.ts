/**
 * Runs kubo's garbage collection in a repository that the agent created, and in a user's on demand.
 *
 * Invariant: it deletes only blocks that the block table has dropped. Every other block is pinned
 * or held before it starts, and nothing is written while it runs.
 *
 * kubo pins nothing during a collection, and one takes as long as a walk of the whole repository.
 * So a write that has waited for two seconds cancels it, and the next one starts when the node is
 * quiet. That holds for a collection on demand too. Only if space is short and the garbage exceeds
 * it does a collection run to its end while writes wait.
 */
import { backoffMs } from '#base/backoff.ts';
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { pause } from '#base/system/deadline.ts';
import type { Reclaimed } from '../../api.ts';
import type { BlockKey } from '../../ipld/cid-text.ts';
import type { KuboApi } from './kubo-api.ts';
import type { KuboHolds } from './kubo-holds.ts';
import type { KuboSpace } from './kubo-space.ts';
import type { KeyPages } from './table-queries.ts';

const writeWaitsMsMax: Ms = 2000;
/** The pause after a collection is this multiple of its duration, unless it was brief. */
const pauseFactor = 20;
const briefMs: Ms = 1000;
const failedPauseMsMax: Ms = 600_000;
/** What kubo caches for its own readers is collected too: daily, or hourly if space is short. */
const cacheEveryMs: Ms = 86_400_000;
const tightEveryMs: Ms = 3_600_000;
/** With less room than this, space is short whatever kubo's limit is. */
const roomBytesMin = 1024 ** 3;
/** A collection that takes longer shows in the node's health. */
const longMs: Ms = 5000;
/** A collection on demand is tried this often. Each further try waits for a lull in the writes. */
const triesMax = 5;
const lullMs: Ms = 1000;
const lullWaitMsMax: Ms = 10_000;

export interface SweeperDeps {
  readonly kubo: KuboApi;
  readonly holds: Pick<KuboHolds, 'during' | 'rebuild'>;
  readonly space: Pick<KuboSpace, 'isTight' | 'measure'>;
  readonly bytesFree: () => number;
  /** Resolves when the writes that have begun are in kubo. */
  readonly settle: () => Promise<void>;
  /** The blocks in kubo that unfinished pins need. */
  readonly wantedKeys: (signal: AbortSignal) => KeyPages;
  /** The blocks of users' pins that ipfs-cluster has just removed. */
  readonly lostUserKeys: (signal: AbortSignal) => KeyPages;
  /** Requeues the copies whose pins have vanished. */
  readonly audit: () => Promise<unknown>;
  /** Reports that a collection has become long, and then its end. */
  readonly onLong: (isRunning: boolean) => void;
  /** The node is quiet after this long without a write. */
  readonly quietMs: Ms;
}

interface Sweep {
  readonly abort: AbortController;
  readonly isUrgent: boolean;
  /** The blocks that came into use since it began. */
  readonly used: Set<BlockKey>;
  /** Set while writes must wait. */
  gate: PromiseWithResolvers<void> | null;
  timer?: NodeJS.Timeout;
}

export function createKuboSweeper(deps: SweeperDeps) {
  const { kubo, holds } = deps;
  let current: Sweep | null = null;
  let writes = 0;
  let wroteMs = -Infinity;
  /** null: no block was dropped since the last collection. */
  let garbageBytes: number | null = null;
  let sweptMs = performance.now();
  let triedMs = -Infinity;
  let pauseEndsMs = 0;
  let failures = 0;
  let wasCancelled = false;
  /** The command that held kubo's pin lock at the last try. */
  let obstacle: string | null = null;
  /** The total that kubo's collections have deleted. `freedBefore` is where a report starts. */
  let freed = { blocks: 0, bytes: 0 };
  let freedBefore = freed;

  /** Runs a write outside any collection. `hasWaited`: one may have deleted what it read before. */
  async function writing<T>(work: (hasWaited: boolean) => Promise<T>): Promise<T> {
    let hasWaited = false;
    while (current?.gate) {
      const sweep = current;
      if (!sweep.isUrgent) sweep.timer ??= setTimeout(() => sweep.abort.abort(), writeWaitsMsMax);
      hasWaited = true;
      await current.gate.promise;
    }
    writes += 1;
    try {
      return await work(hasWaited);
    } finally {
      writes -= 1;
      wroteMs = performance.now();
    }
  }

  /** Returns false if kubo is busy: a collection that waits for its turn blocks pinning too. */
  async function collect(sweep: Sweep): Promise<boolean> {
    const { signal } = sweep.abort;
    obstacle = await kubo.pinningCommand(briefMs);
    if (obstacle !== null) return false;
    await holds.rebuild(deps.wantedKeys(signal));
    await deps.audit();
    sweep.gate = Promise.withResolvers();
    while (writes > 0 && !signal.aborted) await pause(10, signal);
    signal.throwIfAborted();
    await deps.settle();
    obstacle = await kubo.pinningCommand(0);
    if (obstacle !== null) return false;
    await holds.during(deps.lostUserKeys(signal), () =>
      holds.during([[...sweep.used]], () => collectInKubo(signal)),
    );
    return true;
  }

  /** Counts what kubo deletes, also if it is cancelled. No write of ours changes its size now. */
  async function collectInKubo(signal: AbortSignal): Promise<void> {
    const { repoBytes } = await kubo.space();
    let blocks = 0;
    let isLong = false;
    const timer = setTimeout(() => {
      isLong = true;
      deps.onLong(true);
    }, longMs);
    try {
      await kubo.collectGarbage(signal, () => {
        blocks += 1;
      });
    } finally {
      clearTimeout(timer);
      if (isLong) deps.onLong(false);
      const bytes = blocks === 0 ? 0 : Math.max(0, repoBytes - (await kubo.space()).repoBytes);
      freed = { blocks: freed.blocks + blocks, bytes: freed.bytes + bytes };
    }
  }

  function lacksRoom(): boolean {
    const bytesFree = deps.bytesFree();
    return (garbageBytes ?? 0) > bytesFree && (bytesFree < roomBytesMin || deps.space.isTight());
  }

  function isDue(apartMs: Ms, isUrgent: boolean): boolean {
    const link = kubo.link();
    const nowMs = performance.now();
    if (link.state !== 'up' || !link.ownsRepo || current !== null) return false;
    if (nowMs < pauseEndsMs || nowMs < triedMs + apartMs) return false;
    if (wasCancelled && !isUrgent && (writes > 0 || nowMs < wroteMs + deps.quietMs)) return false;
    const everyMs = deps.space.isTight() ? tightEveryMs : cacheEveryMs;
    return garbageBytes !== null || nowMs >= sweptMs + everyMs;
  }

  /** Collects, if that is due and the last try is `apartMs` ago. Returns whether it did. */
  async function sweep(apartMs: Ms): Promise<boolean> {
    const isUrgent = lacksRoom();
    return isDue(apartMs, isUrgent) && run(isUrgent);
  }

  const moment = (): Promise<void> => pause(100, new AbortController().signal);

  /** Returns false if writes go on for too long. */
  async function awaitLull(): Promise<boolean> {
    const endMs = performance.now() + lullWaitMsMax;
    while (writes > 0 || performance.now() < wroteMs + lullMs) {
      if (performance.now() > endMs) return false;
      await moment();
    }
    return true;
  }

  /** Returns false if writes kept it from its end. */
  async function runOnDemand(): Promise<boolean> {
    for (let tries = 1; tries <= triesMax; tries++) {
      while (current !== null) await moment();
      if (await run(lacksRoom())) return true;
      if (tries === 1 && !wasCancelled)
        throw new AgentError(
          'unavailable',
          `kubo is adding or pinning, so it was not collected; wait for \`ipfs ${obstacle}\``,
        );
      if (!(await awaitLull())) break;
    }
    return false;
  }

  /** Collects now, unless the repository is a user's, who has not agreed. */
  async function sweepNow(inUsersKubo: boolean): Promise<Reclaimed> {
    const before = freedBefore;
    kubo.assertUp();
    const link = kubo.link();
    if (link.state === 'up' && !link.ownsRepo && !inUsersKubo) return { leftInKubo: true };
    const unfinished = !(await runOnDemand());
    freedBefore = freed;
    const blocks = freed.blocks - before.blocks;
    return { leftInKubo: false, blocks, bytes: freed.bytes - before.bytes, unfinished };
  }

  async function run(isUrgent: boolean): Promise<boolean> {
    const bytes = garbageBytes;
    const mine: Sweep = { abort: new AbortController(), isUrgent, used: new Set(), gate: null };
    const begunMs = performance.now();
    let isDone = false;
    current = mine;
    garbageBytes = null;
    try {
      isDone = await collect(mine);
    } catch (thrown) {
      if (!mine.abort.signal.aborted) {
        failures += 1;
        const backoff = { firstMs: 2 * deps.quietMs, maxMs: failedPauseMsMax };
        pauseEndsMs = performance.now() + backoffMs(backoff, failures);
        throw thrown;
      }
    } finally {
      clearTimeout(mine.timer);
      current = null;
      mine.gate?.resolve();
      triedMs = performance.now();
      wasCancelled = mine.abort.signal.aborted;
      if (!isDone && bytes !== null) dropped(bytes);
    }
    if (!isDone) return false;
    const tookMs = triedMs - begunMs;
    failures = 0;
    sweptMs = triedMs;
    if (tookMs > briefMs) pauseEndsMs = triedMs + Math.min(tightEveryMs, pauseFactor * tookMs);
    await deps.space.measure();
    return true;
  }

  function dropped(bytes: number): void {
    garbageBytes = (garbageBytes ?? 0) + bytes;
  }

  return {
    writing,
    sweep,
    sweepNow,
    /** The table's collection begins. `sweepNow` reports what kubo deletes from here on. */
    beginCount: (): void => {
      freedBefore = freed;
    },
    /** The block table has dropped blocks of this size. */
    dropped,
    /** An add or a pin needs this block. */
    used: (key: BlockKey): void => void current?.used.add(key),
    /** Ends a running collection, because blocks have lost their protection. */
    cancel: (): void => current?.abort.abort(),
  };
}
