/**
 * Announces what is public to the DHT: new roots and records first, and all of them twice a day.
 * Repeats are harmless, so every node with the setting does this, without a leader and without
 * stored state. A child process does the work, and this loop only keeps the list.
 */

import type { Logger } from 'pino';
import { type Backoff, backoffMs } from '#base/backoff.ts';
import type { CidText, Ms } from '#base/brand.ts';
import { errorText } from '#base/error.ts';
import type { Answer } from '#base/wire/answers/answer.ts';
import { plural } from '#base/words.ts';
import { currentRecordOf } from '#cluster/catalog/names/names.ts';
import type { Finding } from '#cluster/health/rules/score.ts';
import { parseCid } from '#content/ipld/cid-text.ts';
import { positionOf } from '#content/transfer/network/dht-position.ts';
import type { NetworkService } from '#content/transfer/network/network-service.ts';
import { type CatalogReader, localRead } from '../pins/api.ts';
import { multiaddrOfUrl } from './address.ts';

const hourMs: Ms = 3_600_000;
const reprovideMs: Ms = 12 * hourMs;
/** The DHT keeps a provider's address for this long. */
const addressTtlMs: Ms = 24 * hourMs;
const overdueMs: Ms = 6 * hourMs;
/** An older catalog may show as public what has become private. */
const staleMsMax: Ms = 300_000;
const staleText = 'this node is out of touch with the cluster';
const failuresOverdue = 3;
const retry: Backoff = { firstMs: 2000, maxMs: hourMs };
const checkEveryMs = { working: 60_000, failing: 5000 };
const atOnce = 16;
/** The empty block, with which kubo probes a gateway. */
const probeCid: CidText = 'bafkqaaa';

export type Announcement = NonNullable<Answer<'PublicList'>['pins'][number]['announcement']>;

export interface Announcer {
  /** Compares the list with the catalog, and starts what is due. It does not wait for that. */
  round(): Promise<void>;
  /** The state of a public pin, or of a public name's root and record together. */
  stateOf(what: { readonly cid: CidText; readonly name?: string }): Announcement;
  findings(): Finding[];
}

interface Network {
  readonly service: Pick<NetworkService, 'call' | 'callWith'>;
  /** `gateway.url` */
  readonly url: string;
  readonly logger: Pick<Logger, 'debug' | 'info' | 'warn'>;
}

/** A root, or the IPNS record of a name that points to it. */
interface Subject {
  readonly cid: CidText;
  readonly record?: { readonly id: string; readonly base64: string };
}

interface Entry extends Subject {
  /** Where the root lies in the DHT. */
  readonly position: number;
  /** When other peers last returned the record, and when the whole check last passed. */
  storedMs: Ms;
  confirmedMs: Ms;
  dueMs: Ms;
  nextTryMs: Ms;
  failures: number;
  error: string | null;
  isRunning: boolean;
  /** Aborted when the entry leaves the list. So a name has one version under way at most. */
  readonly dropped: AbortController;
}

export function createAnnouncer(
  deps: CatalogReader,
  network: Network,
  wallMs: () => Ms,
): Announcer {
  const { service, url, logger } = network;
  /** By CID, and by `@NAME`. */
  let entries = new Map<string, Entry>();
  let unlisted = new Set<string>();
  let queue: Entry[] = [];
  let running = 0;
  let sweptTo = 0;
  let listed = { appliedIndex: -1, atMs: 0 };
  let nextCheckMs: Ms = 0;
  let isChecking = false;
  /** The error of the last check, or null. `undefined` before the first check. */
  let dhtError: string | null | undefined;
  let gatewayError: string | null = null;
  let overdueError: string | null = null;

  const isStale = (): boolean => (deps.freshness().staleMs ?? Infinity) > staleMsMax;

  async function list(): Promise<void> {
    const { value: roots, appliedIndex } = await deps.query('public.list', {}, localRead);
    const { value: withIpns } = await deps.query('names.withIpns', {}, localRead);
    const names = withIpns.filter(({ settings }) => settings.public);
    const subjects = new Map<string, Subject>(roots.pins.map(({ cid }) => [cid, { cid }]));
    for (const name of names.filter(({ settings }) => settings.listing)) {
      const { cid } = name.versions[0];
      const record = currentRecordOf(name, wallMs());
      subjects.set(cid, { cid });
      if (record !== null) subjects.set(`@${name.name}`, { cid, record });
    }
    const nowMs = wallMs();
    const never = { storedMs: -Infinity, confirmedMs: -Infinity, dueMs: nowMs, nextTryMs: nowMs };
    const kept = [...subjects].map(([key, subject]): [string, Entry] => {
      const old = entries.get(key);
      if (old !== undefined && old.record?.base64 === subject.record?.base64) return [key, old];
      const idle = { failures: 0, error: null, isRunning: false, dropped: new AbortController() };
      const position = positionOf(parseCid(subject.cid, 'cid').multihash.bytes);
      return [key, { ...subject, position, ...never, ...idle }];
    });
    const before = entries;
    entries = new Map(kept);
    for (const [key, entry] of before) if (entries.get(key) !== entry) entry.dropped.abort();
    unlisted = new Set(names.filter(({ settings }) => !settings.listing).map(({ name }) => name));
    listed = { appliedIndex, atMs: nowMs };
  }

  async function check(): Promise<void> {
    const problemOf = (work: Promise<void>) => work.then(() => null, errorText);
    const wasFailing = Boolean(dhtError ?? gatewayError);
    const isFirst = dhtError === undefined;
    isChecking = true;
    [dhtError, gatewayError] = await Promise.all([
      problemOf(service.call('reach')),
      problemOf(service.call('checkGateway', url, probeCid)),
    ]);
    isChecking = false;
    const isFailing = (dhtError ?? gatewayError) !== null;
    nextCheckMs = wallMs() + (isFailing ? checkEveryMs.failing : checkEveryMs.working);
    if (isFailing && !wasFailing)
      logger.warn(
        { detail: dhtError ?? gatewayError },
        "this node can't announce to the IPFS network",
      );
    else if (!isFailing && (isFirst || wasFailing))
      logger.info('this node can announce to the IPFS network');
    if (wasFailing && !isFailing)
      for (const entry of entries.values())
        entry.nextTryMs = Math.min(entry.nextTryMs, entry.dueMs);
    startDue();
  }

  /** The list may be seconds old. */
  async function isStillPublic({ cid, record }: Subject): Promise<boolean> {
    if (record === undefined) return (await deps.query('public.byCid', { cid }, localRead)).value;
    const { value: name } = await deps.query('names.find', { id: record.id }, localRead);
    return name?.versions[0].cid === cid && name.settings.public && name.settings.listing;
  }

  async function announce(entry: Entry): Promise<void> {
    const { cid, record } = entry;
    const { signal } = entry.dropped;
    const facts = { cid, ipns: record?.id };
    try {
      if (!(await isStillPublic(entry))) return;
      if (wallMs() - entry.storedMs >= reprovideMs) {
        await (record === undefined
          ? service.callWith({ signal }, 'provide', cid, multiaddrOfUrl(new URL(url)))
          : service.callWith(
              { signal },
              'publish',
              record.id,
              Buffer.from(record.base64, 'base64'),
            ));
        entry.storedMs = wallMs();
      }
      if (record === undefined)
        await service.callWith({ signal }, 'checkGateway', url, cid).catch((thrown: unknown) => {
          entry.confirmedMs = -Infinity;
          throw thrown;
        });
      const isChange = entry.confirmedMs === -Infinity || entry.failures > 0;
      logger[isChange ? 'info' : 'debug'](facts, 'announced to the IPFS network');
      const dueMs = entry.storedMs + reprovideMs;
      const confirmedMs = entry.storedMs;
      Object.assign(entry, { confirmedMs, dueMs, nextTryMs: dueMs, failures: 0, error: null });
    } catch (thrown) {
      if (signal.aborted) return;
      entry.failures += 1;
      entry.error = errorText(thrown);
      // A failed check has been logged, and explains the failures of all entries.
      const level = entry.failures === 1 && !(dhtError ?? gatewayError) ? 'warn' : 'debug';
      logger[level]({ ...facts, detail: entry.error }, 'an announcement failed, and is retried');
      entry.nextTryMs = wallMs() + backoffMs(retry, entry.failures);
      nextCheckMs = Math.min(nextCheckMs, wallMs() + checkEveryMs.failing);
    }
  }

  function startDue(): void {
    while (running < atOnce && dhtError === null && !isStale()) {
      const entry = queue.pop();
      if (entry === undefined) return;
      running += 1;
      sweptTo = entry.position;
      entry.isRunning = true;
      void announce(entry).then(() => {
        running -= 1;
        entry.isRunning = false;
        startDue();
      });
    }
  }

  async function round(): Promise<void> {
    if (!isChecking && wallMs() >= nextCheckMs) void check();
    const { appliedIndex } = deps.freshness();
    // A record expires without any change of the catalog.
    if (appliedIndex !== listed.appliedIndex || wallMs() - listed.atMs > hourMs) await list();
    const nowMs = wallMs();
    // Names that change all the time are always new, and must not let other records lapse.
    const priorityOf = ({ confirmedMs, failures, dueMs }: Entry): number =>
      failures > 0 ? 0 : 1 + Number(confirmedMs === -Infinity || nowMs - dueMs > overdueMs);
    // Neighbours share their walk and their connections, so a sweep goes round the key space.
    const aheadOf = ({ position }: Entry): number => (position - sweptTo - 1) >>> 0;
    // The last one starts first.
    queue = [...entries.values()]
      .filter(({ isRunning, nextTryMs }) => !isRunning && nextTryMs <= nowMs)
      .sort((a, b) => priorityOf(a) - priorityOf(b) || aheadOf(b) - aheadOf(a));
    overdueError = overdue();
    startDue();
  }

  function pendingReasonOf(key: string): string | null {
    const entry = entries.get(key);
    if (entry !== undefined && wallMs() - entry.confirmedMs < addressTtlMs) return null;
    return dhtError ?? (isStale() ? staleText : entry?.error) ?? 'waiting';
  }

  function overdue(): string | null {
    const nowMs = wallMs();
    const late = [...entries.values()].filter(
      ({ dueMs, failures }) => failures >= failuresOverdue || nowMs - dueMs > overdueMs,
    );
    if (late.length === 0) return null;
    const failed = late.find((entry) => entry.error !== null);
    const error = isStale() ? staleText : (failed?.error ?? 'the round takes too long');
    return `${plural(late.length, 'announcement is', 'announcements are')} overdue: ${error}`;
  }

  return {
    round,
    stateOf: ({ cid, name }) => {
      if (name !== undefined && unlisted.has(name))
        return { announced: false, why: 'a name without listings is never announced' };
      const why =
        gatewayError ??
        pendingReasonOf(cid) ??
        (name === undefined ? null : pendingReasonOf(`@${name}`));
      return { announced: why === null, why };
    },
    findings: () => {
      const details: [Finding['code'], string | null | undefined][] = [
        ['dht-unreachable', dhtError],
        ['gateway-unusable', gatewayError],
        ['announcements-overdue', (dhtError ?? gatewayError) ? null : overdueError],
      ];
      return details.flatMap(([code, detail]) => (detail ? { code, detail } : []));
    },
  };
}
