/**
 * Waits until pins have their minimum of verified copies. All waits of a node share their questions
 * to the leader. The holders answer the first question as soon as they have the copies, if that is
 * soon. A wait that lasts longer is asked about ever less often.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import type { CidText, Ms, PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { ProblemError } from '#base/problem-error.ts';
import { createBatcher } from '#base/system/batcher.ts';
import type { CopiesAnswer } from '#base/wire/cluster/node-message.ts';
import { spanOf } from '#base/words.ts';

/** How long the holders may delay their answer to the first question. */
const firstWaitMs: Ms = 200;
const batchMsMax: Ms = 40;
const waitsMax = 10_000;
/** The most pins that one question names. */
const askedMax = 1000;
const apartMsMin: Ms = 5;
const apartMsMax: Ms = 1000;
/** After asking, the loop is idle this many times as long, which leaves time to copy. */
const idlePerWork = 2;
const idleMsMax: Ms = 100;
/** The pause between two questions about a pin is this share of the time waited. */
const apartShare = 1 / 20;
/** From then on the leader is told of the wait, and soon replaces a holder that has failed. */
const longMs: Ms = 3000;
/** A new leader may lack a pin for a moment. One that lacks it for this long has removed it. */
const missingMsMax: Ms = 3000;
/** The search for content outside the cluster shows no progress. */
const arrivalMsMax: Ms = 3_600_000;

export interface WantedCopies {
  readonly cid: CidText;
  readonly min: number;
  /** Whether the content is small enough to have been sent ahead in one piece. */
  readonly isSmall?: boolean;
  /** The limit on the whole wait. */
  readonly timeoutMs?: Ms | undefined;
  /** The limit on the time in which no copy grows or becomes verified. */
  readonly stallMs?: Ms | undefined;
  /**
   * For content of which no node may have a whole copy. `queued` ends the wait with no copies once
   * that shows, and `arrives` gives the first copy an hour in place of `stallMs`.
   */
  readonly ifMissing?: 'queued' | 'arrives' | undefined;
  readonly signal?: AbortSignal | undefined;
}

export class CopiesTimeout extends ProblemError {
  /** What the pin lacks. */
  readonly why: string;
  /** `verified` is null if the leader has not told. */
  constructor(facts: { readonly cid: CidText; readonly verified: number | null }, why: string) {
    super('timeout', `${facts.cid} is pinned, but ${why}`, facts);
    this.why = why;
  }
}

/**
 * Resolves with the number of verified copies. Rejects with a `CopiesTimeout`, with the signal's
 * reason, or with `unavailable` if the pin is removed.
 */
export type WaitForCopies = (wanted: WantedCopies) => Promise<number>;

interface Wait extends WantedCopies {
  readonly ended: PromiseWithResolvers<number>;
  readonly begunMs: Ms;
  /** How far each node's copy has come at best. A fetch that starts again must pass that. */
  readonly reached: Map<PeerId, number>;
  movedMs: Ms;
  /** Since when the leader has lacked the pin, or null. */
  missingMs: Ms | null;
  dueMs: Ms;
}

type Question = { readonly awaited: boolean; readonly waitMs?: Ms };

type Described = CopiesAnswer['pins'][number];

const verifiedOf = ({ copies }: Described): number =>
  copies.filter(({ verified }) => verified).length;

const hasCopyIn = (pin: Described | undefined, state: string): boolean =>
  pin?.copies.some(({ status }) => status.state === state) ?? false;

function noteProgress(wait: Wait, pin: Described | undefined, nowMs: Ms): void {
  for (const { peerId, verified, status } of pin?.copies ?? []) {
    const reached = verified ? Infinity : status.bytesDone + status.blocks;
    if (reached <= (wait.reached.get(peerId) ?? 0)) continue;
    wait.reached.set(peerId, reached);
    wait.movedMs = nowMs;
  }
}

/** `after` says which limit has passed. The leader's own count is towards `max`, and is cut. */
function timeoutOf({ cid, min }: Wait, pin: Described | undefined, after: string): CopiesTimeout {
  const verified = pin === undefined ? null : verifiedOf(pin);
  const seen = verified ?? 'the leader has not told how many';
  const causes = pin?.why?.replace(/^[^:]*/, '').replace(/\.$/, '') ?? '';
  const why = `${after}, ${seen} of its ${min} copies are verified${causes}`;
  return new CopiesTimeout({ cid, verified }, why);
}

/** The end of the wait: its verified copies or its failure. null while it goes on. */
function outcomeOf(wait: Wait, pin: Described | undefined, nowMs: Ms): number | AgentError | null {
  const { cid, timeoutMs = Infinity, stallMs = Infinity, ifMissing } = wait;
  const verified = pin === undefined ? 0 : verifiedOf(pin);
  if (verified >= wait.min) return verified;
  if (nowMs - (wait.missingMs ?? nowMs) >= missingMsMax)
    return new AgentError('unavailable', `${cid} was unpinned before it had its copies`);
  const hadCopy = [...wait.reached.values()].includes(Infinity);
  const patienceMs =
    !hadCopy && ifMissing === 'arrives' ? Math.max(stallMs, arrivalMsMax) : stallMs;
  const isStalled = nowMs - wait.movedMs >= patienceMs;
  const isNowhere =
    hasCopyIn(pin, 'unavailable') || (isStalled && pin !== undefined && !hasCopyIn(pin, 'failed'));
  if (!hadCopy && ifMissing === 'queued' && isNowhere) return 0;
  if (isStalled) return timeoutOf(wait, pin, `after ${spanOf(patienceMs)} without progress`);
  if (nowMs - wait.begunMs < timeoutMs) return null;
  return timeoutOf(wait, pin, `after ${Math.round(timeoutMs)} ms`);
}

/** `askLeader` gives null if no leader answers. */
export function createCopyWaits(
  askLeader: (cids: readonly CidText[], how: Question) => Promise<CopiesAnswer | null>,
  isPaused: () => boolean,
): WaitForCopies {
  const waits = new Set<Wait>();
  let isRunning = false;

  /** `pin` is undefined if the leader has not told. Returns whether the wait has ended. */
  function judge(wait: Wait, pin: Described | undefined, isLeaders: boolean): boolean {
    const nowMs = performance.now();
    wait.dueMs = nowMs + Math.min(apartMsMax, (nowMs - wait.begunMs) * apartShare);
    wait.missingMs = isLeaders && pin === undefined ? (wait.missingMs ?? nowMs) : null;
    noteProgress(wait, pin, nowMs);
    const outcome = outcomeOf(wait, pin, nowMs);
    if (typeof outcome === 'number') wait.ended.resolve(outcome);
    else if (wait.signal?.aborted) wait.ended.reject(wait.signal.reason);
    else if (outcome === null) return false;
    else wait.ended.reject(outcome);
    return true;
  }

  async function ask(due: readonly Wait[], how: Question): Promise<void> {
    const answer = await askLeader([...new Set(due.map(({ cid }) => cid))], how);
    const pins = new Map(answer?.pins.map((pin) => [pin.cid, pin]));
    const isLeaders = answer?.leads === true;
    for (const wait of due) if (judge(wait, pins.get(wait.cid), isLeaders)) waits.delete(wait);
  }

  async function run(): Promise<void> {
    isRunning = true;
    for (let idleMs = 0; waits.size > 0;) {
      await sleep(Math.max(apartMsMin, idleMs), undefined, { ref: false });
      const nowMs = performance.now();
      const due = [...waits].filter(({ dueMs }) => dueMs <= nowMs);
      for (const [isLong, group] of Map.groupBy(due, ({ begunMs }) => nowMs - begunMs >= longMs))
        for (let at = 0; at < group.length; at += askedMax)
          await ask(group.slice(at, at + askedMax), { awaited: isLong || isPaused() });
      idleMs = Math.min(idleMsMax, idlePerWork * (performance.now() - nowMs));
    }
    isRunning = false;
  }

  /** The waits that this first question does not end are polled afterwards. */
  const askFirst = createBatcher<Wait, void>({
    choose: (waiting) => [waiting.slice(0, askedMax), waiting.slice(askedMax)],
    run: async (batch) => {
      const asking = ask(
        batch.map(({ item }) => item),
        { awaited: false, waitMs: firstWaitMs },
      );
      for (const { resolve } of batch) resolve(asking);
      // A holder that lags behind one batch must not hold up the next.
      await Promise.race([asking, sleep(batchMsMax, undefined, { ref: false })]);
    },
  });

  function poll(wait: Wait): void {
    wait.dueMs = 0;
    if (waits.has(wait) && !isRunning) void run();
  }

  return async (wanted) => {
    if (waits.size >= waitsMax) {
      const why = `${waitsMax} adds wait for their copies already`;
      throw new CopiesTimeout({ cid: wanted.cid, verified: null }, why);
    }
    const ended = Promise.withResolvers<number>();
    const begunMs = performance.now();
    const times = { begunMs, movedMs: begunMs, missingMs: null, dueMs: Infinity };
    const wait: Wait = { ...wanted, ...times, ended, reached: new Map() };
    waits.add(wait);
    if (wanted.isSmall && (wanted.timeoutMs ?? Infinity) > firstWaitMs)
      void askFirst(wait).then(() => poll(wait));
    else poll(wait);
    return ended.promise;
  };
}
