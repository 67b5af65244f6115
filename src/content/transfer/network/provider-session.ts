/**
 * Fetches the blocks of one DAG from strangers. A search asks several providers for a block at
 * once, and the first that delivers it serves the next blocks too. One that fails, lies or stalls
 * is dropped for the session, and a new search finds another. One that is only slow is set aside,
 * and serves again if that search finds nobody.
 */
import type { CID } from 'multiformats/cid';
import type { Ms } from '#base/brand.ts';
import { AgentError, asAgentError, errorText } from '#base/error.ts';
import { atMost, withDeadline } from '#base/system/deadline.ts';
import { createSemaphore } from '#base/system/semaphore.ts';
import type { BlockSource } from '../../stores/block-source.ts';

const probesAtOnce = 8;
const providersMax = 64;
export const progressBytes = 64 * 1024;
const reasonsShown = 3;
const reasonCharactersMax = 200;

const sessionTiming = {
  /** A provider with open requests must send one, or `progressBytes`, within this time. */
  stallMs: 20_000 as Ms,
  /** A request of this age gets no more time for the delivery of other blocks. */
  wantMs: 60_000 as Ms,
  /** After this time a probe goes on, but lets the next one start. */
  probeMs: 5000 as Ms,
  /** The finders are asked only if the providers so far do not deliver within this time. */
  headStartMs: 5000 as Ms,
  searchMs: 60_000 as Ms,
};

export interface ProviderSource extends BlockSource {
  /** Tells a peer's sets of addresses apart, so that a bad one hides no other. @default the name */
  readonly key?: string;
  /** Set if none of its addresses may be dialled. */
  readonly undialableReason?: string;
  /** Why a request is still pending, such as a rate limit. */
  readonly delayReason?: () => string | null;
  /** `onBytes` counts the bytes of blocks that are still arriving. */
  get(cid: CID, signal: AbortSignal, onBytes?: (count: number) => void): Promise<Uint8Array | null>;
}

const keyOf = ({ name, key = name }: ProviderSource): string => key;

/** The providers that were asked for a block, by key. */
type Asked = Map<string, ProviderSource>;

export type Finder = (
  cid: CID,
  onFound: (source: ProviderSource) => void,
  signal: AbortSignal,
) => Promise<void>;

export interface SessionDeps {
  readonly root: CID;
  readonly origins: readonly ProviderSource[];
  /** The DHT and the routers. Each finds providers of a CID, whose blocks are verified. */
  readonly finders: readonly Finder[];
  /** What else could be tried for a block that nobody delivers. */
  readonly advice?: string | undefined;
}

export interface Delivery {
  readonly bytes: Uint8Array;
  readonly provider: string;
}

/**
 * `ancestors` may be incomplete. An error says what the providers answered. It is
 * `not-found` while one of them can be asked for other blocks, and else `unavailable`.
 */
export type ProviderSession = (
  cid: CID,
  signal: AbortSignal,
  ancestors?: readonly CID[],
) => Promise<Delivery>;

interface Provider {
  readonly source: ProviderSource;
  /** Each call extends the deadline of one request to it. */
  readonly waiting: Set<() => void>;
  /** Doubles whenever no faster provider is found. */
  wantMs: Ms;
  readonly onBytes: (count: number) => void;
}

function createProvider(source: ProviderSource, wantMs: Ms): Provider {
  const waiting = new Set<() => void>();
  let bytes = 0;
  function onBytes(count: number): void {
    bytes += count;
    if (bytes < progressBytes) return;
    bytes = 0;
    for (const extend of waiting) extend();
  }
  return { source, waiting, wantMs, onBytes };
}

export function createProviderSession(deps: SessionDeps, timing = sessionTiming): ProviderSession {
  const serving = new Set<Provider>();
  const slow = new Map<string, Provider>();
  /** The provider's name and the reason, for each key. */
  const dropped = new Map<string, string>();
  const searchLock = createSemaphore(1);
  /** A DAG with a missing block can't be completed, so no further search is worth its time. */
  let failure: AgentError | null = null;

  async function ask(provider: Provider, cid: CID, signal: AbortSignal): Promise<Delivery | null> {
    const { source, waiting, onBytes } = provider;
    const startMs = performance.now();
    let isTooOld = false;
    function get(own: AbortSignal, onProgress: () => void): Promise<Uint8Array | null> {
      function extend(): void {
        isTooOld = performance.now() - startMs > provider.wantMs;
        if (!isTooOld) onProgress();
      }
      waiting.add(extend);
      return source.get(cid, own, onBytes).finally(() => waiting.delete(extend));
    }
    try {
      const bytes = await withDeadline(timing.stallMs, 'it', get, signal);
      if (bytes === null) return null;
      for (const extend of waiting) extend();
      return { bytes, provider: source.name };
    } catch (thrown) {
      signal.throwIfAborted();
      if (isTooOld && asAgentError(thrown).code === 'timeout') {
        if (serving.has(provider)) slow.set(keyOf(source), provider);
      } else {
        slow.delete(keyOf(source));
        dropped.set(keyOf(source), `${source.name}: ${errorText(thrown).replace(/^it: /, '')}`);
      }
      serving.delete(provider);
      return null;
    }
  }

  function failureOf(cid: CID, asked: Asked, finderErrors: readonly string[]): AgentError {
    const lacking = [...asked].filter(([key]) => !dropped.has(key));
    const reasons = [
      ...dropped.values(),
      ...lacking.map(([, { name, delayReason }]) => {
        const why = delayReason?.();
        return why ? `${name}: ${why}` : `${name} did not deliver ${cid}`;
      }),
    ];
    const more = reasons.length - reasonsShown;
    const parts = [
      ...reasons.slice(0, reasonsShown).map((text) => text.slice(0, reasonCharactersMax)),
      ...(more > 0 ? [`${more} more providers failed`] : []),
      ...(reasons.length === 0 ? ['no provider was found'] : []),
      ...finderErrors.map((text) => text.slice(0, reasonCharactersMax)),
      ...(deps.advice === undefined ? [] : [deps.advice]),
    ];
    return new AgentError(serving.size > 0 ? 'not-found' : 'unavailable', parts.join('; '));
  }

  /** Returns null if it finds nobody, but a slow provider is left. */
  async function search(
    cid: CID,
    ancestors: readonly CID[],
    asked: Asked,
    outer: AbortSignal,
  ): Promise<Delivery | null> {
    const done = new AbortController();
    const signal = AbortSignal.any([outer, done.signal]);
    const found = Promise.withResolvers<Delivery>();
    const slots = createSemaphore(probesAtOnce);
    const probes: Promise<unknown>[] = [];
    const lacking: Provider[] = [];
    const finderErrors = new Set<string>();
    const recordError = (thrown: unknown): undefined => void finderErrors.add(errorText(thrown));

    function probe(source: ProviderSource): void {
      const { name, undialableReason } = source;
      const key = keyOf(source);
      if (undialableReason !== undefined) {
        if (dropped.size < providersMax) dropped.set(key, `${name}: ${undialableReason}`);
        return;
      }
      if (asked.has(key) || dropped.has(key) || slow.has(key) || asked.size >= providersMax) return;
      asked.set(key, source);
      const provider = createProvider(source, timing.wantMs);
      async function run(): Promise<void> {
        const delivery = await ask(provider, cid, signal);
        if (delivery === null) return void lacking.push(provider);
        serving.add(provider);
        found.resolve(delivery);
      }
      let running: Promise<void> | undefined;
      function start(): Promise<void> {
        running = run();
        return atMost(timing.probeMs, running);
      }
      // The wait fails only when the search is over.
      const ended = slots.run(start, signal).then(() => running);
      probes.push(ended.catch(() => undefined));
    }

    async function probeAll(): Promise<undefined> {
      deps.origins.forEach(probe);
      const finding: Promise<void>[] = [];
      // Many providers announce only their roots, which may be a file or a folder of this DAG.
      const keys = new Map([deps.root, cid, ...ancestors].map((one) => [`${one.toV1()}`, one]));
      const ended = (): Promise<unknown> => Promise.all(finding).then(() => Promise.all(probes));
      for (const key of keys.values()) {
        await atMost(timing.headStartMs, ended());
        if (signal.aborted || (await Promise.race([found.promise, null])) !== null) return;
        finding.push(...deps.finders.map((find) => find(key, probe, signal).catch(recordError)));
      }
      await ended();
    }

    const first = (): Promise<Delivery | undefined> => Promise.race([found.promise, probeAll()]);
    const delivery = await withDeadline(timing.searchMs, 'the search', first, outer).catch(
      recordError,
    );
    const why = [...finderErrors];
    done.abort();
    outer.throwIfAborted();
    if (delivery) return delivery;
    if (slow.size > 0) return null;
    // They may have the other blocks.
    for (const one of lacking) if (!dropped.has(keyOf(one.source))) serving.add(one);
    failure = failureOf(cid, asked, why);
    throw failure;
  }

  function fallBack(): null {
    for (const provider of slow.values()) {
      provider.wantMs *= 2;
      serving.add(provider);
    }
    slow.clear();
    return null;
  }

  return async (cid, signal, ancestors = []) => {
    const asked: Asked = new Map();
    const next = (): Provider | undefined =>
      [...serving].find(({ source }) => !asked.has(keyOf(source)));
    async function searchUnlessFound(): Promise<Delivery | null> {
      if (next() !== undefined) return null;
      if (failure !== null)
        throw serving.size > 0 ? failure : new AgentError('unavailable', failure.message);
      return (await search(cid, ancestors, asked, signal)) ?? fallBack();
    }
    for (;;) {
      const provider = next();
      const delivery = await (provider === undefined
        ? searchLock.run(searchUnlessFound, signal)
        : ask(provider, cid, signal));
      if (delivery !== null) return delivery;
      if (provider !== undefined && !slow.has(keyOf(provider.source)))
        asked.set(keyOf(provider.source), provider.source);
    }
  };
}
