/**
 * Fetches the blocks of one DAG from strangers. A search asks several providers for a block at
 * once, and the first that delivers it serves the next blocks too. One that fails, lies or stalls
 * is dropped for the session, and a new search finds another.
 */
import type { CID } from 'multiformats/cid';
import type { Ms } from '../../../base/brand.ts';
import { AgentError, errorText } from '../../../base/error.ts';
import { atMost, withDeadline } from '../../../system/deadline.ts';
import { createSemaphore } from '../../../system/semaphore.ts';
import type { BlockSource } from '../../stores/block-source.ts';

const probesAtOnce = 8;
const providersMax = 64;
const reasonsShown = 3;
const reasonCharactersMax = 200;

const sessionTiming = {
  /** A provider that owes blocks must deliver one within this time. */
  stallMs: 20_000 as Ms,
  /** The DHT is asked only if the providers so far do not deliver within this time. */
  headStartMs: 5000 as Ms,
  searchMs: 60_000 as Ms,
};

export interface SessionDeps {
  readonly root: CID;
  readonly origins: readonly BlockSource[];
  /** The providers of a CID. Their blocks are verified. */
  find(cid: CID, signal: AbortSignal): AsyncIterable<BlockSource>;
}

export interface Delivery {
  readonly bytes: Uint8Array;
  readonly provider: string;
}

/** Throws `unavailable`, with what the providers answered. */
export type ProviderSession = (cid: CID, signal: AbortSignal) => Promise<Delivery>;

interface Provider {
  readonly source: BlockSource;
  /** Each call extends the deadline of one request to it. */
  readonly waiting: Set<() => void>;
}

export function createProviderSession(deps: SessionDeps, timing = sessionTiming): ProviderSession {
  const serving = new Set<Provider>();
  /** The reason for each provider's name. */
  const dropped = new Map<string, string>();
  const oneSearch = createSemaphore(1);
  /** A DAG with a missing block can't be completed, so no further search is worth its time. */
  let failure: AgentError | null = null;

  async function ask(provider: Provider, cid: CID, signal: AbortSignal): Promise<Delivery | null> {
    const { source, waiting } = provider;
    function get(own: AbortSignal, extend: () => void): Promise<Uint8Array | null> {
      waiting.add(extend);
      return source.get(cid, own).finally(() => waiting.delete(extend));
    }
    try {
      const bytes = await withDeadline(timing.stallMs, 'it', get, signal);
      if (bytes === null) return null;
      for (const extend of waiting) extend();
      return { bytes, provider: source.name };
    } catch (thrown) {
      signal.throwIfAborted();
      serving.delete(provider);
      dropped.set(source.name, errorText(thrown).replace(/^it: /, ''));
      return null;
    }
  }

  function failureOf(cid: CID, asked: ReadonlySet<string>, ofDht: string | null): AgentError {
    const lacking = [...asked].filter((name) => !dropped.has(name));
    const reasons = [
      ...[...dropped].map(([name, why]) => `${name}: ${why}`),
      ...lacking.map((name) => `${name} did not deliver ${cid}`),
    ];
    const more = reasons.length - reasonsShown;
    const parts = [
      ...reasons.slice(0, reasonsShown).map((text) => text.slice(0, reasonCharactersMax)),
      ...(more > 0 ? [`${more} more providers failed`] : []),
      ...(ofDht === null ? [] : [ofDht]),
    ];
    return new AgentError('unavailable', parts.join('; ') || 'the DHT knows no provider');
  }

  async function search(cid: CID, asked: Set<string>, outer: AbortSignal): Promise<Delivery> {
    const over = new AbortController();
    const signal = AbortSignal.any([outer, over.signal]);
    const found = Promise.withResolvers<Delivery>();
    const slots = createSemaphore(probesAtOnce);
    const probes: Promise<unknown>[] = [];
    let ofDht: string | null = null;

    function probe(source: BlockSource): void {
      if (asked.has(source.name) || dropped.has(source.name) || asked.size >= providersMax) return;
      asked.add(source.name);
      const provider = { source, waiting: new Set<() => void>() };
      async function run(): Promise<void> {
        const delivery = await ask(provider, cid, signal);
        if (delivery === null) return;
        serving.add(provider);
        found.resolve(delivery);
      }
      // It fails only when the search is over.
      probes.push(slots.run(run, signal).catch(() => undefined));
    }

    async function probeAll(): Promise<undefined> {
      deps.origins.forEach(probe);
      try {
        // Many providers announce only their roots.
        for (const key of cid.equals(deps.root) ? [cid] : [deps.root, cid]) {
          await atMost(timing.headStartMs, Promise.all(probes));
          if (signal.aborted || (await Promise.race([found.promise, null])) !== null) return;
          for await (const source of deps.find(key, signal)) probe(source);
        }
      } catch (thrown) {
        ofDht = errorText(thrown);
      }
      await Promise.all(probes);
    }

    const first = (): Promise<Delivery | undefined> => Promise.race([found.promise, probeAll()]);
    const delivery = await withDeadline(timing.searchMs, 'the search', first, outer).catch(
      (thrown: unknown) => {
        ofDht ??= errorText(thrown);
      },
    );
    const why = ofDht;
    over.abort();
    outer.throwIfAborted();
    if (delivery) return delivery;
    failure = failureOf(cid, asked, why);
    throw failure;
  }

  return async (cid, signal) => {
    const asked = new Set<string>();
    const next = (): Provider | undefined =>
      [...serving].find(({ source }) => !asked.has(source.name));
    async function searchUnlessFound(): Promise<Delivery | null> {
      if (next() !== undefined) return null;
      if (failure !== null) throw failure;
      return search(cid, asked, signal);
    }
    for (;;) {
      const provider = next();
      if (provider !== undefined) asked.add(provider.source.name);
      const delivery = await (provider === undefined
        ? oneSearch.run(searchUnlessFound, signal)
        : ask(provider, cid, signal));
      if (delivery !== null) return delivery;
    }
  };
}
