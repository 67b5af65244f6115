/**
 * Waits until pins have their minimum of verified copies. All waits of a node share their questions
 * to the leader. The holders answer the first question as soon as they have the copies, if that is
 * soon. A wait that lasts longer is asked about ever less often.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import type { CidText, Ms } from '../base/brand.ts';
import { AgentError } from '../base/error.ts';
import { createBatcher } from '../system/batcher.ts';
import type { CopiesAnswer } from '../wire/node-message.ts';
import { unknownCopyText } from '../wording/copy-text.ts';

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

export interface WantedCopies {
  readonly cid: CidText;
  readonly min: number;
  /** Whether the content is small enough to have been sent ahead in one piece. */
  readonly isSmall?: boolean;
  readonly timeoutMs: Ms;
  readonly signal: AbortSignal;
}

export class CopiesTimeout extends AgentError {
  /** What the pin lacks. */
  readonly why: string;
  constructor(cid: CidText, why: string) {
    super('timeout', `${cid} is stored and pinned, but ${why}`);
    this.why = why;
  }
}

/** Rejects with a `CopiesTimeout`, or with the signal's reason. */
export type WaitForCopies = (wanted: WantedCopies) => Promise<void>;

interface Wait extends WantedCopies {
  readonly ended: PromiseWithResolvers<void>;
  readonly begunMs: Ms;
  dueMs: Ms;
}

type Question = { readonly awaited: boolean; readonly waitMs?: Ms };

type Described = CopiesAnswer['pins'][number];

const verifiedOf = ({ copies }: Described): number =>
  copies.filter(({ verified }) => verified).length;

/** Says why a pin lacks copies, as far as the leader's answer shows it. */
function causesOf({ states }: Described, min: number, isPaused: boolean): string[] {
  const causes = (states ?? [])
    .filter(({ state }) => state !== 'vouched' && state !== 'proved')
    .map(({ state, cause }) =>
      cause === null ? `one is ${state}` : `one holder ${unknownCopyText(cause)}`,
    );
  if (states === undefined || states.length >= min) return causes;
  return [...causes, isPaused ? 'the cluster is paused' : 'no further node takes a copy'];
}

/** `askLeader` gives null if no leader answers. */
export function createCopyWaits(
  askLeader: (cids: readonly CidText[], how: Question) => Promise<CopiesAnswer | null>,
  isPaused: () => boolean,
): WaitForCopies {
  const waits = new Set<Wait>();
  let isRunning = false;

  /** `pin` is undefined if the leader has not told. Returns whether the wait has ended. */
  function judge(wait: Wait, pin: Described | undefined): boolean {
    const nowMs = performance.now();
    const waitedMs = nowMs - wait.begunMs;
    wait.dueMs = nowMs + Math.min(apartMsMax, waitedMs * apartShare);
    if (pin !== undefined && verifiedOf(pin) >= wait.min) wait.ended.resolve();
    else if (wait.signal.aborted) wait.ended.reject(wait.signal.reason);
    else if (waitedMs < wait.timeoutMs) return false;
    else {
      const seen = pin === undefined ? 'the leader has not told how many' : verifiedOf(pin);
      const limitMs = Math.round(wait.timeoutMs);
      const count = `after ${limitMs} ms, ${seen} of its ${wait.min} copies are verified`;
      const why = [count, ...(pin ? causesOf(pin, wait.min, isPaused()) : [])].join('; ');
      wait.ended.reject(new CopiesTimeout(wait.cid, why));
    }
    return true;
  }

  async function ask(due: readonly Wait[], how: Question): Promise<void> {
    const answer = await askLeader([...new Set(due.map(({ cid }) => cid))], how);
    const pins = new Map(answer?.pins.map((pin) => [pin.cid, pin]));
    for (const wait of due) if (judge(wait, pins.get(wait.cid))) waits.delete(wait);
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
      throw new CopiesTimeout(wanted.cid, why);
    }
    const ended = Promise.withResolvers<void>();
    const wait = { ...wanted, ended, begunMs: performance.now(), dueMs: Infinity };
    waits.add(wait);
    if (wanted.isSmall && wanted.timeoutMs > firstWaitMs)
      void askFirst(wait).then(() => poll(wait));
    else poll(wait);
    return ended.promise;
  };
}
