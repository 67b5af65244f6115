/**
 * Lets one attempt of a pin fetch from the IPFS network what all other sources lack. A search tells
 * strangers the CID, so the catalog must permit it for that pin.
 *
 * The first holder searches at once. The others copy from it as its blocks arrive, and search
 * themselves only if nothing arrives for a while. So a DAG usually crosses the uplink once.
 */

import { LRUCache } from 'lru-cache';
import type { CID } from 'multiformats/cid';
import type { CidText, Ms } from '../../../base/brand.ts';
import { AgentError, asAgentError, errorText } from '../../../base/error.ts';
import { pause } from '../../../system/deadline.ts';
import { createSemaphore } from '../../../system/semaphore.ts';
import { networkSources, ofNetworkText, searchPutOff } from '../../../wire/network-status.ts';
import type { NetworkTerms } from '../../api.ts';
import {
  type BlockKey,
  blockKey,
  cidText,
  impliedBytes,
  matchesKey,
} from '../../formats/cid-text.ts';
import { type BlockExchange, MissingBlockError } from '../block-exchange.ts';
import { createSlowLimit, NotSearchedError } from '../sources/search-limits.ts';
import type { NetworkService } from './network-service.ts';

const exchangeTiming = {
  /** A holder waits this long for each holder before it, up to `placesMax` of them. */
  turnMs: 15_000 as Ms,
  /** After each pause a waiting holder asks for all its missing blocks, so it must not be short. */
  pollMs: 1000 as Ms,
  /** A pin whose last block took this long leaves most of its slots to other pins. */
  slowMs: 60_000 as Ms,
};
const placesMax = 3;
/** A larger root is downloaded again, because many pins may wait for their turn. */
const keptBytesMax = 256 * 1024;
const blocksAtOnce = { ofPin: 32, ofSlowPin: 4, inAll: 128 };
/** A pin's source and its last error must fit into a report. */
const providerCharactersMax = 100;
const reasonCharactersMax = { members: 300, network: 600 };

/** `onSource` gets a phrase that says what the attempt is doing. */
export type Widen = (
  members: BlockExchange,
  root: CID,
  onSource: (text: string) => void,
) => BlockExchange;

export interface NetworkDeps {
  readonly service: Pick<NetworkService, 'callWith'>;
  /** The members' stores without any other source, for questions that are repeated. */
  readonly stores: Pick<BlockExchange, 'lookup' | 'fetch'>;
  /** null if this pin may not be looked up. */
  termsOf(root: CidText): Promise<NetworkTerms | null>;
}

const isMiss = (thrown: unknown): boolean => asAgentError(thrown).code === 'unavailable';

const nowhere = (ofMembers: unknown, ofNetwork: string): AgentError =>
  new AgentError(
    'unavailable',
    `${errorText(ofMembers).slice(0, reasonCharactersMax.members)}; ` +
      `${ofNetworkText}${ofNetwork.slice(0, reasonCharactersMax.network)}`,
  );

/** For a node that does not fetch from the network: the error names the setting. */
export const withoutNetwork: Widen = (members) => ({
  ...members,
  lookup: (...given) =>
    members.lookup(...given).catch((thrown: unknown) => {
      if (!isMiss(thrown)) throw thrown;
      const advice = 'the IPFS network needs ipfsNetwork.fetch, content.gateways or a kubo';
      throw new AgentError('unavailable', `${errorText(thrown)}; ${advice}`);
    }),
});

export function withNetwork(deps: NetworkDeps, timing = exchangeTiming): Widen {
  const { service, stores, termsOf } = deps;
  const { turnMs, pollMs, slowMs } = timing;
  const limit = createSlowLimit();
  const allSlots = createSemaphore(blocksAtOnce.inAll);
  /** Why the last search for a root failed. That still holds if the next one is turned away. */
  const reasons = new LRUCache<BlockKey, string>({
    maxSize: 4_000_000,
    sizeCalculation: ({ length }) => length + 100,
  });
  let lastId = 0;

  return (members, root, onSource) => {
    lastId += 1;
    const id = lastId;
    const ownSlots = createSemaphore(blocksAtOnce.ofPin);
    const fewSlots = createSemaphore(blocksAtOnce.ofSlowPin);
    let isSlow = false;
    let asking: Promise<NetworkTerms | null> | undefined;
    let waiting: Promise<void> | null = null;
    /** Set while this node takes blocks from the network. */
    let outside: NetworkTerms | null = null;
    let failure: string | null = null;
    /** The block that a lookup has brought, until it is fetched. */
    let brought: { readonly cid: CID; readonly bytes: Uint8Array } | null = null;
    /** The blocks that wait for another holder. */
    const missing = new Set<CID>();

    /** Takes the error of the other sources, and throws it unless the network may be asked. */
    async function termsAfter(thrown: unknown): Promise<NetworkTerms> {
      if (!isMiss(thrown)) throw thrown;
      if (failure !== null) throw nowhere(thrown, failure);
      asking ??= termsOf(cidText(root));
      return (await asking) ?? Promise.reject(thrown);
    }

    /** Resolves when a member has the block, or when it is this node's turn to search. */
    async function awaitTurn(cid: CID, terms: NetworkTerms, signal: AbortSignal): Promise<void> {
      const endMs = performance.now() + Math.min(terms.place, placesMax) * turnMs;
      while (performance.now() < endMs) {
        onSource(networkSources.otherHolder);
        await pause(pollMs, signal);
        signal.throwIfAborted();
        if (await stores.lookup(cid, signal).catch(() => null)) return;
      }
      // On a slow link, the earlier holder may have got any of them first.
      const lookups = [...(terms.place > 0 ? missing : [])].map((one) =>
        stores.lookup(one, signal),
      );
      if (await Promise.any(lookups).catch(() => null)) return;
      if (outside === null) onSource(networkSources.searching);
      outside = terms;
    }

    /** Returns null, and notes why, if the network does not deliver the block. */
    async function fromNetwork(
      cid: CID,
      { origins }: NetworkTerms,
      signal: AbortSignal,
      above: readonly CID[] = [],
    ) {
      const attempt = { id, root: cidText(root), origins };
      const begunMs = performance.now();
      try {
        const { bytes, provider } = await service.callWith(
          { signal },
          'block',
          attempt,
          `${cid}`,
          above.map(String),
        );
        isSlow = performance.now() - begunMs > slowMs;
        if (!(await matchesKey(blockKey(cid), bytes))) throw new Error(`${cid} has a wrong hash`);
        onSource(networkSources.from + provider.slice(0, providerCharactersMax));
        return bytes;
      } catch (thrown) {
        signal.throwIfAborted();
        if (asAgentError(thrown).code === 'not-found' && !cid.equals(root)) {
          const why = errorText(thrown).slice(0, reasonCharactersMax.network);
          throw new MissingBlockError(`a part is missing; ${ofNetworkText}${why}`);
        }
        failure ??= errorText(thrown);
        outside = null;
        return null;
      }
    }

    return {
      ...members,
      lookup: (cid, signal) =>
        members.lookup(cid, signal).catch(async (thrown: unknown) => {
          const terms = await termsAfter(thrown);
          async function search(): Promise<unknown> {
            await awaitTurn(cid, terms, signal);
            return outside === null ? true : fromNetwork(cid, terms, signal);
          }
          const found = await limit(blockKey(cid), search, signal).catch((refusal: unknown) => {
            signal.throwIfAborted();
            if (refusal instanceof NotSearchedError)
              throw new AgentError('unavailable', searchPutOff);
            failure = reasons.get(blockKey(cid)) ?? errorText(refusal);
          });
          if (failure !== null) reasons.set(blockKey(cid), failure);
          if (!found) throw nowhere(thrown, failure ?? '');
          if (found instanceof Uint8Array && found.length <= keptBytesMax)
            brought = { cid, bytes: found };
          return { peers: new Set<string>() };
        }),
      fetch: async (session, cid, options) => {
        if (brought?.cid.equals(cid)) {
          const { bytes } = brought;
          brought = null;
          return bytes;
        }
        const { signal } = options;
        const ask = async (): Promise<Uint8Array | null> =>
          outside && fromNetwork(cid, outside, signal, options.above);
        const inShared = () => allSlots.run(ask, signal);
        const inOwn = () => (isSlow ? fewSlots.run(inShared, signal) : inShared());
        const fromStores = (): Promise<Uint8Array | null> =>
          stores
            .fetch(session, cid, options)
            .catch((thrown: unknown) => (isMiss(thrown) ? null : Promise.reject(thrown)));
        const fromMembers = (ofNetwork: unknown): Promise<Uint8Array> =>
          members.fetch(session, cid, options).catch(() => Promise.reject(ofNetwork));
        for (let isRepeat = false; ; isRepeat = true) {
          if (outside !== null) {
            // An earlier holder may have the block, or may have resumed.
            const held = outside.place > 0 ? await fromStores() : impliedBytes(cid);
            const bytes = held ?? (await ownSlots.run(inOwn, signal).catch(fromMembers));
            if (bytes !== null) return bytes;
          }
          try {
            const sources = isRepeat && failure === null ? stores : members;
            return await sources.fetch(session, cid, options);
          } catch (thrown) {
            const terms = await termsAfter(thrown);
            // Only one missing block is polled for, and then all of them are asked for again.
            waiting ??= awaitTurn(cid, terms, signal).finally(() => {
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
