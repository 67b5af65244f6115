/**
 * The background work for names. It keeps no state that a restart would miss.
 * - The leader signs the records that are due. While a worker leads, the masters do.
 * - Each node sends the current records to its kubo.
 * - The leader checks the names that follow others.
 *
 * The IPNS libraries are loaded only if a name needs them.
 */

import { LRUCache } from 'lru-cache';
import type { Ms } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import { createSemaphore } from '#base/system/semaphore.ts';
import { isDue } from '#cluster/catalog/names/ipns-schedule.ts';
import { currentRecordOf, type NameRecord, namesMax } from '#cluster/catalog/names/names.ts';
import { localRead, timeoutMsDefault } from '../../pins/api.ts';
import { runningKubo } from '../../pins/running-kubo.ts';
import type { NameDeps } from '../api.ts';
import { putRecord, type Sources } from './sources.ts';

/** How long a name is left alone after a failure, and after a check of what it follows. */
const pauseMs: Ms = 60_000;
/** The DHT forgets a record after 48 hours, and its nodes come and go. */
const republishMs: Ms = 4 * 3_600_000;
const requestsAtOnce = 8;
/** A busy public name always has a record due, so the signing rarely makes its edits wait. */
const freeAttempts = 15;

export interface UpkeepOptions {
  readonly sources: Sources;
  /** Ends the requests to kubo. */
  readonly stop: AbortSignal;
  readonly onFailure: (error: unknown) => void;
}

/** One round of each task. */
export type NameUpkeep = Readonly<Record<'sign' | 'putToKubo' | 'follow', () => Promise<void>>>;

/** A set of keys to skip, each until its TTL ends. */
const createPauses = (): LRUCache<string, true> =>
  new LRUCache({ max: 2 * namesMax, ttlResolution: 0, ttl: pauseMs });

export function createNameUpkeep(deps: NameDeps, options: UpkeepOptions): NameUpkeep {
  const { sources, stop, onFailure } = options;
  const timeoutMs = timeoutMsDefault;
  const paused = { sign: createPauses(), putToKubo: createPauses(), follow: createPauses() };
  const requests = createSemaphore(requestsAtOnce);
  let listed = { appliedIndex: -1, names: [] as NameRecord[] };

  async function allNames(): Promise<NameRecord[]> {
    const { appliedIndex } = deps.freshness();
    if (listed.appliedIndex === appliedIndex) return listed.names;
    const { value: names } = await deps.query('names.withIpns', {}, localRead);
    listed = { appliedIndex, names };
    return names;
  }

  async function sign(): Promise<void> {
    if (deps.role !== 'master') return;
    const { acting, leader } = deps.leader();
    if (!acting && leader?.role !== 'worker') return;
    const due = (await allNames()).filter((name) => isDue(name, Date.now()));
    for (const { name } of due) {
      if (paused.sign.has(name)) continue;
      stop.throwIfAborted();
      const { renewRecord } = await import('./keys.ts');
      await renewRecord(deps, { name, timeoutMs, freeAttempts }).catch((thrown: unknown) => {
        // A key that cannot be read stays so, and must not hold up the other names.
        if (!['not-found', 'internal'].includes(asAgentError(thrown).code)) throw thrown;
        paused.sign.set(name, true);
        onFailure(thrown);
      });
    }
  }

  async function putToKubo(): Promise<void> {
    const kubo = runningKubo(deps);
    if (kubo === null) return;
    const records = (await allNames()).flatMap((name) => currentRecordOf(name, Date.now()) ?? []);
    const put = ({ id, base64 }: (typeof records)[number]): Promise<unknown> =>
      putRecord(kubo, id, Buffer.from(base64, 'base64'), stop).then(
        () => paused.putToKubo.set(base64, true, { ttl: republishMs }),
        () => paused.putToKubo.set(base64, true),
      );
    const due = records.filter(({ base64 }) => !paused.putToKubo.get(base64));
    await Promise.all(due.map((record) => requests.run(() => put(record), stop)));
  }

  async function follow(): Promise<void> {
    if (!deps.leader().acting) return;
    const followed = (await allNames()).flatMap(({ name, settings }) =>
      settings.follow === null ? [] : [{ name, timeoutMs, source: settings.follow.source }],
    );
    async function check(change: (typeof followed)[number]): Promise<void> {
      const { checkFollowed } = await import('./follow.ts');
      await checkFollowed(deps, sources, change).catch(onFailure);
      paused.follow.set(change.name, true);
    }
    const due = followed.filter(({ name }) => !paused.follow.has(name));
    await Promise.all(due.map((change) => requests.run(() => check(change), stop)));
  }

  return { sign, putToKubo, follow };
}
