/** Writes and reads the DHT's records. Decision 41 says why no library does this. */

import { peerIdFromString } from '@libp2p/peer-id';
import { multiaddr } from '@multiformats/multiaddr';
import { multihashToIPNSRoutingKey } from 'ipns';
import { ipnsSelector } from 'ipns/selector';
import { ipnsValidator } from 'ipns/validator';
import { LRUCache } from 'lru-cache';
import { base58btc } from 'multiformats/bases/base58';
import { CID } from 'multiformats/cid';
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { CallContext } from '#base/system/call-server.ts';
import { withDeadline } from '#base/system/deadline.ts';
import { type AddressPolicy, type PeerAddresses, withoutPeerId } from './addresses.ts';
import type { DhtAnswer, DhtRequest, ListedPeer } from './dht-messages.ts';
import { closestCount, distanceOf, positionOf } from './dht-position.ts';
import { createDhtRequests } from './dht-requests.ts';
import { createDhtTable } from './dht-table.ts';
import {
  type Ask,
  confirmationsNeeded,
  createDhtWalk,
  type DhtPeer,
  type DhtWalk,
} from './dht-walk.ts';
import type { NetworkHost } from './network-host.ts';
import type { NetworkFunctions, NetworkSettings } from './network-service.ts';

const reachMsMax: Ms = 30_000;
const resolveMsMax: Ms = 30_000;
const announceMsMax: Ms = 300_000;
/** Far from the key, a walk asks only this many peers at a time. */
const approachCount = 3;
/** Once this fraction of the closest peers has a record, the slow ones are not waited for. */
const confirmedFractionEnough = 3 / 4;
const addressesMax = 8;
const recentWalkMs: Ms = 600_000;
/** A lookup takes the newest of this many IPNS records, as in kubo. */
const ipnsQuorum = 16;

export interface Dht extends Pick<NetworkFunctions, 'reach' | 'provide' | 'publish' | 'resolve'> {
  /** A provider may come several times, with different addresses. */
  findProviders(
    cid: CID,
    onFound: (peer: PeerAddresses) => void,
    signal: AbortSignal,
  ): Promise<void>;
  findAddresses(id: string, signal: AbortSignal): Promise<readonly string[]>;
}

interface RecordWrite {
  readonly write: DhtRequest;
  readonly read: DhtRequest;
  readonly isOurs: (answer: DhtAnswer) => boolean;
}

const routingKeyOf = (id: string): Uint8Array =>
  multihashToIPNSRoutingKey(
    CID.parse(id).multihash as Parameters<typeof multihashToIPNSRoutingKey>[0],
  );

const isEqual = (one: Uint8Array, other: Uint8Array): boolean => Buffer.compare(one, other) === 0;

function parsePeer({ id, addresses }: ListedPeer): PeerAddresses {
  const texts = addresses.flatMap((bytes) => {
    try {
      return withoutPeerId(`${multiaddr(bytes)}`);
    } catch {
      return []; // it may be of a newer transport
    }
  });
  return { id: base58btc.baseEncode(id), addresses: texts };
}

export function createDht(
  host: NetworkHost,
  policy: AddressPolicy,
  settings: NetworkSettings,
): Dht & ThisType<CallContext> {
  const table = createDhtTable(host.libp2p, settings);
  const requests = createDhtRequests(host);
  const ownId = host.libp2p.peerId.toMultihash().bytes;
  /** For the position of each recent announcement, the distance of its farthest peer. */
  const recentWalks = new LRUCache<number, number>({ max: 64, ttl: recentWalkMs });

  function peerOf(listed: ListedPeer): DhtPeer | null {
    const { id, addresses: all } = parsePeer(listed);
    const addresses = all.filter(policy.isDialable).slice(0, addressesMax);
    if (addresses.length === 0 || isEqual(listed.id, ownId)) return null;
    return { id, addresses, position: positionOf(listed.id) };
  }

  const createAsk =
    (read: DhtRequest, signal: AbortSignal, write?: DhtRequest): Ask =>
    async (peer, onSlow) => {
      try {
        const answer = await requests.ask(peer, { write, read, signal, onSlow });
        table.add(peer);
        return answer;
      } catch (thrown) {
        if (!signal.aborted) table.remove(peer);
        throw thrown;
      }
    };

  /** Runs the first part of a walk, and bootstraps again if no known peer answers. */
  async function startWalk(
    key: Uint8Array,
    count: number,
    ask: Ask,
    signal: AbortSignal,
  ): Promise<DhtWalk> {
    const position = positionOf(key);
    const walk = createDhtWalk(position, peerOf, signal);
    walk.add(table.closest(position));
    await walk.run(count, ask);
    if (walk.hasAnswer()) return walk;
    walk.add(await table.dialBootstrap());
    requests.clearBackoff();
    walk.restart();
    await walk.run(count, ask);
    if (walk.hasAnswer()) return walk;
    throw new AgentError('unavailable', 'no peer of the DHT answers');
  }

  /** Walks until `isEnough`, or until the closest peers have answered. */
  async function walkUntil(
    read: DhtRequest,
    isEnough: (answer: DhtAnswer) => boolean | Promise<boolean>,
    outer: AbortSignal,
  ): Promise<void> {
    const done = new AbortController();
    const signal = AbortSignal.any([outer, done.signal]);
    const ask: Ask = async (peer, onSlow) => {
      const answer = await createAsk(read, signal)(peer, onSlow);
      if (!signal.aborted && (await isEnough(answer))) done.abort();
      return answer;
    };
    try {
      const walk = await startWalk(read.key, approachCount, ask, signal);
      await walk.finish(closestCount, ask);
    } catch (thrown) {
      if (!done.signal.aborted) throw thrown;
    } finally {
      done.abort();
      await table.save();
    }
  }

  async function writeRecord(
    { write, read, isOurs }: RecordWrite,
    signal: AbortSignal,
  ): Promise<void> {
    const { key } = read;
    const position = positionOf(key);
    const answering = new Set<string>();
    const confirmed = new Set<string>();
    const ask: Ask = async (peer, onSlow) => {
      // A peer that refuses a record resets the stream, and is still among the closest.
      const answer = await createAsk(
        read,
        signal,
        write,
      )(peer, onSlow).catch(() => createAsk(read, signal)(peer, onSlow));
      answering.add(peer.id);
      if (isOurs(answer)) confirmed.add(peer.id);
      return answer;
    };
    // The walk to a neighbouring key has left its peers in the table.
    const isNear = [...recentWalks.entries()].some(
      ([other, radius]) => distanceOf(position, other) <= radius,
    );
    const approach = createAsk({ type: 'findNode', key }, signal);
    const walk = await (isNear
      ? startWalk(key, closestCount, ask, signal)
      : startWalk(key, approachCount, approach, signal));
    if (!isNear) walk.restart();
    const confirmedCount = (): number =>
      walk.closest().filter(({ id }) => confirmed.has(id)).length;
    await walk.run(closestCount, ask);
    if (confirmedCount() < walk.closest().length * confirmedFractionEnough)
      await walk.finish(closestCount, ask);
    const closest = walk.closest();
    const answeringCount = closest.filter(({ id }) => answering.has(id)).length;
    if (confirmedCount() < confirmationsNeeded(closest.length, answeringCount)) {
      requests.clearBackoff(closest);
      const counts = `${confirmedCount()} of the ${closest.length}`;
      const text = `${counts} closest peers of the DHT return the record`;
      throw new AgentError('unavailable', text);
    }
    recentWalks.set(position, distanceOf(position, closest.at(-1)?.position ?? position));
    await table.save();
  }

  const announce = (what: RecordWrite, cancelled: AbortSignal): Promise<void> =>
    withDeadline(announceMsMax, 'the DHT', (signal) => writeRecord(what, signal), cancelled);

  return {
    reach: () =>
      withDeadline(reachMsMax, 'the DHT', (signal) =>
        walkUntil({ type: 'findNode', key: ownId }, () => true, signal),
      ),
    provide(cid, address) {
      const key = CID.parse(cid).multihash.bytes;
      const own = multiaddr(address).bytes;
      // The address is only in the record. If identify reported it too, kubo would forget it 15
      // minutes after the connection ends.
      const write = {
        type: 'addProvider',
        key,
        provider: { id: ownId, addresses: [own] },
      } as const;
      const isOurs = ({ providers }: DhtAnswer): boolean =>
        providers.some(
          ({ id, addresses }) => isEqual(id, ownId) && addresses.some((one) => isEqual(one, own)),
        );
      return announce({ write, read: { type: 'getProviders', key }, isOurs }, this.signal);
    },
    publish(id, record) {
      const key = routingKeyOf(id);
      const write = { type: 'putValue', key, value: record } as const;
      const isOurs = ({ value }: DhtAnswer): boolean => value !== null && isEqual(value, record);
      return announce({ write, read: { type: 'getValue', key }, isOurs }, this.signal);
    },
    resolve: async (id) => {
      const key = routingKeyOf(id);
      const records: Uint8Array[] = [];
      async function isEnough({ value }: DhtAnswer): Promise<boolean> {
        if (value !== null)
          await ipnsValidator(key, value).then(
            () => records.push(value),
            () => undefined,
          );
        return records.length >= ipnsQuorum;
      }
      const collect = (signal: AbortSignal): Promise<void> =>
        walkUntil({ type: 'getValue', key }, isEnough, signal);
      await withDeadline(resolveMsMax, 'the DHT', collect).catch((thrown: unknown) => {
        if (records.length === 0) throw thrown;
      });
      const newest = records.length === 0 ? undefined : records[ipnsSelector(key, records)];
      if (newest !== undefined) return newest;
      throw new AgentError('not-found', 'the DHT has no record');
    },
    findProviders: (cid, onFound, signal) => {
      function onAnswer({ providers }: DhtAnswer): boolean {
        for (const provider of providers) onFound(parsePeer(provider));
        return false;
      }
      return walkUntil({ type: 'getProviders', key: cid.multihash.bytes }, onAnswer, signal);
    },
    findAddresses: async (id, signal) => {
      const key = peerIdFromString(id).toMultihash().bytes;
      const found: DhtPeer[] = [];
      function onAnswer({ closer }: DhtAnswer): boolean {
        found.push(...closer.flatMap((one) => (isEqual(one.id, key) && peerOf(one)) || []));
        return found.length > 0;
      }
      await walkUntil({ type: 'findNode', key }, onAnswer, signal);
      if (found[0] !== undefined) return found[0].addresses;
      throw new AgentError('unavailable', 'the DHT has no address of it that can be dialled');
    },
  };
}
