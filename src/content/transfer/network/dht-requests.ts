/**
 * Sends the requests of all walks to the DHT's peers. It bounds the dials, the requests and the
 * idle connections, and does not dial a silent peer again for each walk.
 */
import type { Connection } from '@libp2p/interface';
import { lpStream } from '@libp2p/utils';
import { LRUCache } from 'lru-cache';
import type { Ms } from '../../../base/brand.ts';
import { asAgentError } from '../../../base/error.ts';
import { withDeadline } from '../../../system/deadline.ts';
import { createSemaphore } from '../../../system/semaphore.ts';
import { type DhtAnswer, type DhtRequest, decodeDhtAnswer, encodeRequest } from './dht-messages.ts';
import type { DhtPeer } from './dht-walk.ts';
import type { NetworkHost } from './network-host.ts';

const protocol = '/ipfs/kad/1.0.0';
const dialsMax = 48;
const requestsMax = 64;
const idleLinksMax = 64;
const idleMs: Ms = 20_000;
const slowMs: Ms = 2000;
const timeoutMs: Ms = 10_000;
const silentForMs: Ms = 120_000;
const answerBytesMax = 512 * 1024;

export interface Question {
  /** It is sent first, on the same stream, so the peer has handled it when it answers. */
  readonly write?: DhtRequest | undefined;
  readonly read: DhtRequest;
  readonly signal: AbortSignal;
  readonly onSlow: () => void;
}

export interface DhtRequests {
  ask(peer: DhtPeer, question: Question): Promise<DhtAnswer>;
  /** Lets these peers be dialled again, or all. The fault may have been this node's. */
  forgive(peers?: readonly DhtPeer[]): void;
}

/** A connection to a peer, or its dial. */
interface Link {
  readonly opened: Promise<Connection>;
  /** Resolves when it is open, or has taken too long. */
  readonly isSlow: Promise<boolean>;
  connection: Connection | null;
  users: number;
}

/** With the addresses, so that a liar can't silence another peer. */
const keyOf = ({ id, addresses }: DhtPeer): string => `${id} ${addresses.toSorted()}`;

async function exchange(
  connection: Connection,
  { write, read }: Question,
  signal: AbortSignal,
): Promise<DhtAnswer> {
  const stream = await connection.newStream(protocol, {
    signal,
    maxOutboundStreams: 2 * requestsMax,
  });
  try {
    const messages = lpStream(stream, {
      maxDataLength: answerBytesMax,
      maxBufferSize: 2 * answerBytesMax,
    });
    stream.send(Buffer.concat((write ? [write, read] : [read]).map(encodeRequest)));
    // A value is echoed. A provider record gets no answer.
    if (write?.type === 'putValue') await messages.read({ signal });
    const answer = decodeDhtAnswer((await messages.read({ signal })).subarray());
    await stream.close({ signal });
    return answer;
  } catch (thrown) {
    stream.abort(asAgentError(thrown));
    throw thrown;
  }
}

export function createDhtRequests(host: NetworkHost): DhtRequests {
  const dials = createSemaphore(dialsMax);
  const requests = createSemaphore(requestsMax);
  const links = new Map<string, Link>();
  const silent = new LRUCache<string, true>({ max: 4096, ttl: silentForMs });
  const idle = new LRUCache<string, Link>({
    max: idleLinksMax,
    ttl: idleMs,
    ttlAutopurge: true,
    dispose: (link, id) => {
      if (link.users > 0) return;
      if (links.get(id) === link) links.delete(id);
      link.opened.then(host.release, () => undefined);
    },
  });

  function open(peer: DhtPeer): Link {
    const slow = Promise.withResolvers<boolean>();
    async function dial(): Promise<Connection> {
      const timer = setTimeout(slow.resolve, slowMs, true);
      try {
        const signal = AbortSignal.timeout(timeoutMs);
        link.connection = await host.dial(peer.id, peer.addresses, signal);
        return link.connection;
      } catch (thrown) {
        silent.set(keyOf(peer), true);
        links.delete(peer.id);
        throw thrown;
      } finally {
        clearTimeout(timer);
        slow.resolve(false);
      }
    }
    const opened = Promise.resolve().then(() => dials.run(dial));
    const link: Link = { opened, isSlow: slow.promise, connection: null, users: 0 };
    links.set(peer.id, link);
    return link;
  }

  async function ask(peer: DhtPeer, question: Question): Promise<DhtAnswer> {
    const { signal, onSlow } = question;
    signal.throwIfAborted();
    if (silent.has(keyOf(peer))) throw new Error('the peer was silent a moment ago');
    const known = links.get(peer.id);
    const link = known && (known.connection?.status ?? 'open') === 'open' ? known : open(peer);
    link.users += 1;
    idle.delete(peer.id);
    try {
      if (link.connection === null && (await link.isSlow)) onSlow();
      const connection = await link.opened;
      const work = (own: AbortSignal): Promise<DhtAnswer> => exchange(connection, question, own);
      return await requests.run(() => withDeadline(timeoutMs, 'the peer', work), signal);
    } catch (thrown) {
      if (!signal.aborted && link.connection !== null && asAgentError(thrown).code === 'timeout') {
        silent.set(keyOf(peer), true);
        host.release(link.connection);
      }
      throw thrown;
    } finally {
      link.users -= 1;
      if (link.users === 0 && links.get(peer.id) === link) idle.set(peer.id, link);
    }
  }

  return {
    ask,
    forgive: (peers) => {
      if (peers === undefined) silent.clear();
      else for (const peer of peers) silent.delete(keyOf(peer));
    },
  };
}
