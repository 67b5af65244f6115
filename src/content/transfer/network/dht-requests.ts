/**
 * Sends the requests of all walks to the DHT's peers. It bounds the dials, the requests and the
 * idle connections, and backs off from peers that do not answer.
 */
import type { Connection } from '@libp2p/interface';
import { lpStream } from '@libp2p/utils';
import { LRUCache } from 'lru-cache';
import type { Ms } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import { withDeadline } from '#base/system/deadline.ts';
import { createSemaphore } from '#base/system/semaphore.ts';
import {
  type DhtAnswer,
  type DhtRequest,
  decodeDhtAnswer,
  encodeRequest,
  providersBytesMax,
} from './dht-messages.ts';
import type { DhtPeer } from './dht-walk.ts';
import type { NetworkHost } from './network-host.ts';

const protocol = '/ipfs/kad/1.0.0';
const dialsMax = 48;
const requestsMax = 64;
const idleConnectionsMax = 64;
const idleMs: Ms = 20_000;
const slowMs: Ms = 2000;
const timeoutMs: Ms = 10_000;
const backoffMs: Ms = 120_000;
const answerBytesMax = 512 * 1024;

export interface RequestOptions {
  /** It is sent first, on the same stream, so the peer has handled it when it answers. */
  readonly write?: DhtRequest | undefined;
  readonly read: DhtRequest;
  readonly signal: AbortSignal;
  readonly onSlow: () => void;
}

export interface DhtRequests {
  ask(peer: DhtPeer, options: RequestOptions): Promise<DhtAnswer>;
  /** Ends the backoff of these peers, or of all. The fault may have been this node's. */
  clearBackoff(peers?: readonly DhtPeer[]): void;
}

/** A connection to a peer, or its dial. */
interface PooledConnection {
  readonly opened: Promise<Connection>;
  /** Resolves to true after `slowMs`, or to false if the dial ends earlier. */
  readonly isSlow: Promise<boolean>;
  connection: Connection | null;
  users: number;
}

/** Includes the addresses, so that false ones can't put an honest peer into backoff. */
const keyOf = ({ id, addresses }: DhtPeer): string => `${id} ${addresses.toSorted()}`;

async function roundTrip(
  connection: Connection,
  { write, read }: RequestOptions,
  ownId: Uint8Array,
  signal: AbortSignal,
): Promise<DhtAnswer> {
  const stream = await connection.newStream(protocol, {
    signal,
    maxOutboundStreams: 2 * requestsMax,
  });
  try {
    const bytesMax = read.type === 'getProviders' ? providersBytesMax : answerBytesMax;
    const messages = lpStream(stream, { maxDataLength: bytesMax, maxBufferSize: 2 * bytesMax });
    stream.send(Buffer.concat((write ? [write, read] : [read]).map(encodeRequest)));
    // A value is echoed. A provider record gets no answer.
    if (write?.type === 'putValue') await messages.read({ signal });
    const answer = decodeDhtAnswer((await messages.read({ signal })).subarray(), ownId);
    await stream.close({ signal });
    return answer;
  } catch (thrown) {
    stream.abort(asAgentError(thrown));
    throw thrown;
  }
}

export function createDhtRequests(host: NetworkHost): DhtRequests {
  const ownId = host.libp2p.peerId.toMultihash().bytes;
  const dials = createSemaphore(dialsMax);
  const requests = createSemaphore(requestsMax);
  const pool = new Map<string, PooledConnection>();
  const backoff = new LRUCache<string, true>({ max: 4096, ttl: backoffMs });
  const idle = new LRUCache<string, PooledConnection>({
    max: idleConnectionsMax,
    ttl: idleMs,
    ttlAutopurge: true,
    dispose: (pooled, id) => {
      if (pooled.users > 0) return;
      if (pool.get(id) === pooled) pool.delete(id);
      pooled.opened.then(host.release, () => undefined);
    },
  });

  function open(peer: DhtPeer): PooledConnection {
    const slow = Promise.withResolvers<boolean>();
    async function dial(): Promise<Connection> {
      const timer = setTimeout(slow.resolve, slowMs, true);
      try {
        const signal = AbortSignal.timeout(timeoutMs);
        pooled.connection = await host.dial(peer.id, peer.addresses, signal);
        return pooled.connection;
      } catch (thrown) {
        backoff.set(keyOf(peer), true);
        pool.delete(peer.id);
        throw thrown;
      } finally {
        clearTimeout(timer);
        slow.resolve(false);
      }
    }
    const opened = Promise.resolve().then(() => dials.run(dial));
    const pooled: PooledConnection = { opened, isSlow: slow.promise, connection: null, users: 0 };
    pool.set(peer.id, pooled);
    return pooled;
  }

  async function ask(peer: DhtPeer, options: RequestOptions): Promise<DhtAnswer> {
    const { signal, onSlow } = options;
    signal.throwIfAborted();
    if (backoff.has(keyOf(peer))) throw new Error('the peer was silent a moment ago');
    const known = pool.get(peer.id);
    const pooled = known && (known.connection?.status ?? 'open') === 'open' ? known : open(peer);
    pooled.users += 1;
    idle.delete(peer.id);
    try {
      if (pooled.connection === null && (await pooled.isSlow)) onSlow();
      const connection = await pooled.opened;
      const work = (own: AbortSignal): Promise<DhtAnswer> =>
        roundTrip(connection, options, ownId, own);
      return await requests.run(() => withDeadline(timeoutMs, 'the peer', work), signal);
    } catch (thrown) {
      if (
        !signal.aborted &&
        pooled.connection !== null &&
        asAgentError(thrown).code === 'timeout'
      ) {
        backoff.set(keyOf(peer), true);
        host.release(pooled.connection);
      }
      throw thrown;
    } finally {
      pooled.users -= 1;
      if (pooled.users === 0 && pool.get(peer.id) === pooled) idle.set(peer.id, pooled);
    }
  }

  return {
    ask,
    clearBackoff: (peers) => {
      if (peers === undefined) backoff.clear();
      else for (const peer of peers) backoff.delete(keyOf(peer));
    },
  };
}
