/**
 * Lets one attempt of a pin fetch from the IPFS network what all other sources lack. A search tells
 * strangers the CID, so the catalog must permit it for that pin.
 *
 * The first holder searches at once. The others copy from it as its blocks arrive, and search
 * themselves only if nothing arrives for a while. So a DAG usually crosses the uplink once.
 */

import { LRUCache } from 'lru-cache';
import type { CID } from 'multiformats/cid';
import type { CidText, Ms } from '#base/brand.ts';
import { AgentError, asAgentError, errorText } from '#base/error.ts';
import { pause } from '#base/system/deadline.ts';
import { createSemaphore } from '#base/system/semaphore.ts';
import {
  networkErrorPrefix,
  networkSources,
  searchDeferredText,
} from '#base/wire/replication/network-status.ts';
import type { FetchPermit } from '../../api.ts';
import { type BlockKey, blockKey, cidText, impliedBytes, matchesKey } from '../../ipld/cid-text.ts';
import { type BlockExchange, MissingBlockError } from '../block-exchange.ts';
import { createSlowLimit, NotSearchedError } from '../sources/search-limits.ts';
import type { NetworkService } from './network-service.ts';

const exchangeTiming = {
  /** A holder waits this long for each holder before it, up to `turnsMax` of them. */
  turnMs: 15_000 as Ms,
  /** After each pause a waiting holder asks for all its missing blocks, so it must not be short. */
  pollMs: 1000 as Ms,
  /** A pin whose last block took this long leaves most of its slots to other pins. */
  slowMs: 60_000 as Ms,
};
const turnsMax = 3;
/** A larger root is downloaded again, because many pins may wait for their turn. */
const prefetchBytesMax = 256 * 1024;
const blocksAtOnce = { perPin: 32, perSlowPin: 4, total: 128 };
/** A pin's source and its last error must fit into a report. */
const providerCharactersMax = 100;
const reasonCharactersMax = { members: 300, network: 600 };

/** `onSource` gets a phrase that says what the attempt is doing. */
export type NetworkFallback = (
  members: BlockExchange,
  root: CID,
  onSource: (text: string) => void,
) => BlockExchange;

export interface NetworkDeps {
  readonly service: Pick<NetworkService, 'callWith'>;
  /** The members' stores without any other source, for polling. */
  readonly stores: Pick<BlockExchange, 'lookup' | 'fetch'>;
  /** null if this pin may not be looked up. */
  permitOf(root: CidText): Promise<FetchPermit | null>;
}

const isMiss = (thrown: unknown): boolean => asAgentError(thrown).code === 'unavailable';

const unavailableError = (membersError: unknown, networkError: string): AgentError =>
  new AgentError(
    'unavailable',
    `${errorText(membersError).slice(0, reasonCharactersMax.members)}; ` +
      `${networkErrorPrefix}${networkError.slice(0, reasonCharactersMax.network)}`,
  );

/** For a node that does not fetch from the network: the error names the setting. */
export const withoutNetwork: NetworkFallback = (members) => ({
  ...members,
  lookup: (...given) =>
    members.lookup(...given).catch((thrown: unknown) => {
      if (!isMiss(thrown)) throw thrown;
      const advice = 'the IPFS network needs ipfsNetwork.fetch, content.gateways or a kubo';
      throw new AgentError('unavailable', `${errorText(thrown)}; ${advice}`);
    }),
});

export function withNetwork(deps: NetworkDeps, timing = exchangeTiming): NetworkFallback {
  const { service, stores, permitOf } = deps;
  const { turnMs, pollMs, slowMs } = timing;
  const limit = createSlowLimit();
  const allSlots = createSemaphore(blocksAtOnce.total);
  /** Why the last search for a root failed. It is reported again if the next one is rejected. */
  const reasons = new LRUCache<BlockKey, string>({
    maxSize: 4_000_000,
    sizeCalculation: ({ length }) => length + 100,
  });
  let lastId = 0;

  return (members, root, onSource) => {
    lastId += 1;
    const id = lastId;
    const ownSlots = createSemaphore(blocksAtOnce.perPin);
    const fewSlots = createSemaphore(blocksAtOnce.perSlowPin);
    let isSlow = false;
    let permitQuery: Promise<FetchPermit | null> | undefined;
    let waiting: Promise<void> | null = null;
    /** Set while this node takes blocks from the network. */
    let activePermit: FetchPermit | null = null;
    let failure: string | null = null;
    /** The root block that `lookup` downloaded, kept for `fetch`. */
    let prefetched: { readonly cid: CID; readonly bytes: Uint8Array } | null = null;
    /** The blocks that wait for another holder. */
    const missing = new Set<CID>();

    /** Rethrows the error of the other sources unless the network may be searched. */
    async function permitAfter(thrown: unknown): Promise<FetchPermit> {
      if (!isMiss(thrown)) throw thrown;
      if (failure !== null) throw unavailableError(thrown, failure);
      permitQuery ??= permitOf(cidText(root));
      return (await permitQuery) ?? Promise.reject(thrown);
    }

    /** Resolves when a member has the block, or when it is this node's turn to search. */
    async function awaitTurn(cid: CID, permit: FetchPermit, signal: AbortSignal): Promise<void> {
      const endMs = performance.now() + Math.min(permit.holdersAhead, turnsMax) * turnMs;
      while (performance.now() < endMs) {
        onSource(networkSources.otherHolder);
        await pause(pollMs, signal);
        signal.throwIfAborted();
        if (await stores.lookup(cid, signal).catch(() => null)) return;
      }
      // On a slow link, the earlier holder may have got any of them first.
      const lookups = [...(permit.holdersAhead > 0 ? missing : [])].map((one) =>
        stores.lookup(one, signal),
      );
      if (await Promise.any(lookups).catch(() => null)) return;
      if (activePermit === null) onSource(networkSources.searching);
      activePermit = permit;
    }

    /** Returns null, and sets `failure`, if the network does not deliver the block. */
    async function fromNetwork(
      cid: CID,
      { origins }: FetchPermit,
      signal: AbortSignal,
      ancestors: readonly CID[] = [],
    ) {
      const attempt = { id, root: cidText(root), origins };
      const startMs = performance.now();
      try {
        const { bytes, provider } = await service.callWith(
          { signal },
          'block',
          attempt,
          `${cid}`,
          ancestors.map(String),
        );
        isSlow = performance.now() - startMs > slowMs;
        if (!(await matchesKey(blockKey(cid), bytes))) throw new Error(`${cid} has a wrong hash`);
        onSource(networkSources.from + provider.slice(0, providerCharactersMax));
        return bytes;
      } catch (thrown) {
        signal.throwIfAborted();
        if (asAgentError(thrown).code === 'not-found' && !cid.equals(root)) {
          const why = errorText(thrown).slice(0, reasonCharactersMax.network);
          throw new MissingBlockError(`a part is missing; ${networkErrorPrefix}${why}`);
        }
        failure ??= errorText(thrown);
        activePermit = null;
        return null;
      }
    }

    return {
      ...members,
      lookup: (cid, signal) =>
        members.lookup(cid, signal).catch(async (thrown: unknown) => {
          const permit = await permitAfter(thrown);
          async function search(): Promise<unknown> {
            await awaitTurn(cid, permit, signal);
            return activePermit === null ? true : fromNetwork(cid, permit, signal);
          }
          const found = await limit(blockKey(cid), search, signal).catch((limitError: unknown) => {
            signal.throwIfAborted();
            if (limitError instanceof NotSearchedError)
              throw new AgentError('unavailable', searchDeferredText);
            failure = reasons.get(blockKey(cid)) ?? errorText(limitError);
          });
          if (failure !== null) reasons.set(blockKey(cid), failure);
          if (!found) throw unavailableError(thrown, failure ?? '');
          if (found instanceof Uint8Array && found.length <= prefetchBytesMax)
            prefetched = { cid, bytes: found };
          return { peers: new Set<string>() };
        }),
      fetch: async (session, cid, options) => {
        if (prefetched?.cid.equals(cid)) {
          const { bytes } = prefetched;
          prefetched = null;
          return bytes;
        }
        const { signal } = options;
        const ask = async (): Promise<Uint8Array | null> =>
          activePermit && fromNetwork(cid, activePermit, signal, options.above);
        const inSharedSlot = () => allSlots.run(ask, signal);
        const inOwnSlot = () => (isSlow ? fewSlots.run(inSharedSlot, signal) : inSharedSlot());
        const fromStores = (): Promise<Uint8Array | null> =>
          stores
            .fetch(session, cid, options)
            .catch((thrown: unknown) => (isMiss(thrown) ? null : Promise.reject(thrown)));
        const fromMembers = (networkError: unknown): Promise<Uint8Array> =>
          members.fetch(session, cid, options).catch(() => Promise.reject(networkError));
        for (let isRepeat = false; ; isRepeat = true) {
          if (activePermit !== null) {
            // An earlier holder may have the block, or may have resumed.
            const stored = activePermit.holdersAhead > 0 ? await fromStores() : impliedBytes(cid);
            const bytes = stored ?? (await ownSlots.run(inOwnSlot, signal).catch(fromMembers));
            if (bytes !== null) return bytes;
          }
          try {
            const sources = isRepeat && failure === null ? stores : members;
            return await sources.fetch(session, cid, options);
          } catch (thrown) {
            const permit = await permitAfter(thrown);
            // Only one missing block is polled for, and then all of them are asked for again.
            waiting ??= awaitTurn(cid, permit, signal).finally(() => {
              waiting = null;
            });
            missing.add(cid);
            await waiting.finally(() => missing.delete(cid));
          }
        }
      },
    };
  };
}
