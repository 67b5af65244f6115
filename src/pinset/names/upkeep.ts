/**
 * The background work for names. It keeps no state that a restart would miss.
 * - The leader signs the records that are due. While a worker leads, the masters do.
 * - Each node hands the current records to its kubo.
 * - The leader checks the names that follow others.
 *
 * The IPNS libraries are loaded only if a name needs them.
 */

import type { Ms } from '../../base/brand.ts';
import { asAgentError } from '../../base/error.ts';
import { currentRecordOf, type NameRecord } from '../../catalog/names.ts';
import type { Agent } from '../../http/agent.ts';
import { timeoutMsDefault } from '../../http/server/fields.ts';
import { createReconcileLoop } from '../../system/reconcile-loop.ts';
import { createSemaphore } from '../../system/semaphore.ts';
import type { Change } from './changes.ts';
import { isDue } from './ipns-schedule.ts';
import { putRecord, runningKubo, type Sources } from './ipns-sources.ts';
import { localRead } from './resolve.ts';

const signEveryMs: Ms = 500;
const handEveryMs: Ms = 5000;
/** How long a name rests after a failure, and after a check of what it follows. */
const restMs: Ms = 60_000;
/** The DHT forgets a record after 48 hours, and its nodes come and go. */
const handAgainMs: Ms = 4 * 3_600_000;
const asksAtOnce = 8;

export interface NameUpkeep {
  start(): void;
  stop(): Promise<void>;
}

export interface UpkeepDeps {
  readonly agent: Agent;
  readonly sources: Sources;
  /** Ends the requests to kubo. */
  readonly stop: AbortSignal;
  readonly onBug: (error: unknown) => void;
}

const changeOf = (name: string): Change => ({
  name,
  expectedVersion: null,
  timeoutMs: timeoutMsDefault,
});

/** Remembers until when each key rests. */
function createRests() {
  const ends = new Map<string, Ms>();
  return {
    rest: (key: string, forMs: Ms): void => void ends.set(key, performance.now() + forMs),
    awake<T>(items: readonly T[], keyOf: (item: T) => string): T[] {
      const keys = new Set(items.map(keyOf));
      for (const [key, endMs] of ends)
        if (endMs <= performance.now() || !keys.has(key)) ends.delete(key);
      return items.filter((item) => !ends.has(keyOf(item)));
    },
  };
}

/** One round of each task. */
export function createRounds({ agent, sources, stop, onBug }: UpkeepDeps) {
  const rests = { sign: createRests(), hand: createRests(), follow: createRests() };
  const asks = createSemaphore(asksAtOnce);
  let listed = { appliedIndex: -1, names: [] as NameRecord[] };

  const onFailure = (error: unknown): void => {
    if (asAgentError(error).code === 'internal' && !stop.aborted) onBug(error);
  };

  async function allNames(): Promise<NameRecord[]> {
    const { appliedIndex } = agent.freshness();
    if (listed.appliedIndex === appliedIndex) return listed.names;
    const { value: names } = await agent.query('names.withIpns', {}, localRead);
    listed = { appliedIndex, names };
    return names;
  }

  async function sign(): Promise<void> {
    const { acting, leader } = agent.leader();
    if (agent.role !== 'master' || (!acting && leader?.role !== 'worker')) return;
    const due = (await allNames()).filter((name) => isDue(name, Date.now()));
    for (const { name } of rests.sign.awake(due, (one) => one.name)) {
      stop.throwIfAborted();
      const { renewRecord } = await import('./ipns-keys.ts');
      await renewRecord(agent, changeOf(name)).catch((thrown: unknown) => {
        // A key that cannot be read stays so, and must not hold up the other names.
        if (!['not-found', 'internal'].includes(asAgentError(thrown).code)) throw thrown;
        rests.sign.rest(name, restMs);
        onFailure(thrown);
      });
    }
  }

  async function hand(): Promise<void> {
    const kubo = runningKubo(agent);
    if (kubo === null) return;
    const records = (await allNames()).flatMap((name) => currentRecordOf(name, Date.now()) ?? []);
    const put = ({ id, base64 }: (typeof records)[number]): Promise<void> =>
      putRecord(kubo, id, Buffer.from(base64, 'base64'), stop).then(
        () => rests.hand.rest(base64, handAgainMs),
        () => rests.hand.rest(base64, restMs),
      );
    const due = rests.hand.awake(records, ({ base64 }) => base64);
    await Promise.all(due.map((record) => asks.run(() => put(record), stop)));
  }

  async function follow(): Promise<void> {
    if (!agent.leader().acting) return;
    const followed = (await allNames()).flatMap(({ name, settings }) =>
      settings.follow === null ? [] : [{ ...changeOf(name), source: settings.follow.source }],
    );
    async function check(change: (typeof followed)[number]): Promise<void> {
      const { checkFollowed } = await import('./follow.ts');
      await checkFollowed(agent, sources, change).catch(onFailure);
      rests.follow.rest(change.name, restMs);
    }
    const due = rests.follow.awake(followed, ({ name }) => name);
    await Promise.all(due.map((change) => asks.run(() => check(change), stop)));
  }

  return { sign, hand, follow, onFailure };
}

export function createNameUpkeep(deps: UpkeepDeps): NameUpkeep {
  const { sign, hand, follow, onFailure } = createRounds(deps);
  const loopOf = (round: () => Promise<void>, periodMs: Ms) =>
    createReconcileLoop({
      periodMs,
      gatherMs: 0,
      apartMs: periodMs,
      run: async () => {
        const begunMs = performance.now();
        await round();
        return Math.min(periodMs, performance.now() - begunMs);
      },
      onFailure,
    });
  const loops = [loopOf(sign, signEveryMs), loopOf(hand, handEveryMs), loopOf(follow, handEveryMs)];
  return {
    start: () => {
      for (const loop of loops) loop.start();
    },
    stop: async () => void (await Promise.all(loops.map((loop) => loop.stop()))),
  };
}
