/**
 * Writes and reads the DHT's records. The library also answers from its own store, which proves
 * nothing, so only the responses of other peers count here.
 */
import { setTimeout as wait } from 'node:timers/promises';
import type { AbortOptions, PeerInfo } from '@libp2p/interface';
import type { KadDHT, PeerResponseEvent, QueryEvent } from '@libp2p/kad-dht';
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr';
import { multihashToIPNSRoutingKey } from 'ipns';
import { ipnsSelector } from 'ipns/selector';
import { CID } from 'multiformats/cid';
import { assert } from '../../../base/assert.ts';
import type { Ms } from '../../../base/brand.ts';
import { AgentError } from '../../../base/error.ts';
import type { CallContext } from '../../../system/call-server.ts';
import { withDeadline } from '../../../system/deadline.ts';
import type { NetworkHost } from './network-host.ts';
import type { NetworkFunctions } from './network-service.ts';

const reachMsMax: Ms = 30_000;
const resolveMsMax: Ms = 30_000;
const announceMsMax: Ms = 300_000;
/** A peer does not acknowledge a provider record, and may store it a moment later. */
const confirmAfterMs: readonly Ms[] = [0, 500, 2000];
/** A lookup takes the newest of this many IPNS records, as in kubo. */
const recordsEnough = 16;

/** The library has its own release of multiformats. */
type Key = Parameters<KadDHT['provide']>[0];
type Query = (options: AbortOptions) => AsyncIterable<QueryEvent>;

/** What we use of the class behind kadDHT. */
interface DhtInside {
  readonly contentRouting: {
    provide(key: CID, addresses: Multiaddr[], options: AbortOptions): AsyncIterable<QueryEvent>;
  };
}

export interface Dht extends Pick<NetworkFunctions, 'reach' | 'provide' | 'publish' | 'resolve'> {
  /** A provider may come several times, with different addresses. */
  providers(cid: CID, signal: AbortSignal): AsyncIterable<PeerInfo>;
}

const routingKeyOf = (id: string): Uint8Array =>
  multihashToIPNSRoutingKey(
    CID.parse(id).multihash as Parameters<typeof multihashToIPNSRoutingKey>[0],
  );

export function createDht({
  libp2p,
  dht,
  enter,
  remember,
}: NetworkHost): Dht & ThisType<CallContext> {
  const { contentRouting } = dht as unknown as DhtInside;
  assert(typeof contentRouting?.provide === 'function', 'the DHT provides with any address');

  async function* responses(query: Query, signal: AbortSignal): AsyncGenerator<PeerResponseEvent> {
    await enter();
    signal.throwIfAborted();
    for await (const event of query({ signal }))
      if (event.name === 'PEER_RESPONSE' && !event.from.equals(libp2p.peerId)) yield event;
  }

  async function isAnswered(
    query: Query,
    isWanted: (response: PeerResponseEvent) => boolean,
    signal: AbortSignal,
  ): Promise<boolean> {
    for await (const response of responses(query, signal)) if (isWanted(response)) return true;
    return false;
  }

  /** Writes a record, and then looks it up as anybody else would. */
  function announce(
    write: Query,
    read: Query,
    isOurs: (one: PeerResponseEvent) => boolean,
    cancelled: AbortSignal,
  ): Promise<void> {
    async function work(signal: AbortSignal): Promise<void> {
      await isAnswered(write, () => false, signal);
      for (const pauseMs of confirmAfterMs) {
        await wait(pauseMs, undefined, { signal });
        if (await isAnswered(read, isOurs, signal)) return remember();
      }
      throw new AgentError('unavailable', 'no peer of the DHT returns the record');
    }
    return withDeadline(announceMsMax, 'the DHT', work, cancelled);
  }

  return {
    reach: () =>
      withDeadline(reachMsMax, 'the DHT', async (signal) => {
        const query: Query = (how) => dht.getClosestPeers(libp2p.peerId.toMultihash().bytes, how);
        if (await isAnswered(query, () => true, signal)) return remember();
        throw new AgentError('unavailable', 'no peer of the DHT answers');
      }),
    async provide(text, address) {
      const cid = CID.parse(text);
      const key = cid as unknown as Key;
      const own = multiaddr(address);
      const isOurs = ({ id, multiaddrs }: PeerInfo): boolean =>
        id.equals(libp2p.peerId) && multiaddrs.some((one) => one.equals(own));
      // The address is only in the record. If identify reported it too, kubo would forget it 15
      // minutes after the connection ends.
      const write: Query = (how) => contentRouting.provide(cid, [own], how);
      const read: Query = (how) => dht.findProviders(key, how);
      try {
        await announce(write, read, ({ providers }) => providers.some(isOurs), this.signal);
      } finally {
        // The library would repeat the record, even after the root has become private.
        await dht.cancelReprovide(key);
      }
    },
    publish(id, record) {
      const key = routingKeyOf(id);
      return announce(
        (how) => dht.put(key, record, how),
        (how) => dht.get(key, how),
        (response) => Buffer.compare(response.record?.value ?? Buffer.of(), record) === 0,
        this.signal,
      );
    },
    resolve: async (id) => {
      const key = routingKeyOf(id);
      const records: Uint8Array[] = [];
      function isEnough({ record, messageName }: PeerResponseEvent): boolean {
        if (record !== undefined && messageName === 'GET_VALUE') records.push(record.value);
        return records.length >= recordsEnough;
      }
      const collect = (signal: AbortSignal): Promise<boolean> =>
        isAnswered((how) => dht.get(key, how), isEnough, signal);
      await withDeadline(resolveMsMax, 'the DHT', collect).catch((thrown: unknown) => {
        if (records.length === 0) throw thrown;
      });
      const newest = records.length === 0 ? undefined : records[ipnsSelector(key, records)];
      if (newest !== undefined) return newest;
      throw new AgentError('not-found', 'the DHT has no record');
    },
    async *providers(cid, signal) {
      const query: Query = (how) => dht.findProviders(cid as unknown as Key, how);
      for await (const { providers } of responses(query, signal)) {
        void remember();
        yield* providers;
      }
    },
  };
}
