/**
 * The libp2p host of the mesh: TCP, the pre-shared key, Noise, yamux, identify, ping and gossipsub.
 * Its limits allow many agents behind one address. The host never dials by itself; the reconnector
 * does.
 */
import { hash } from 'node:crypto';
import { type GossipSub, gossipsub, StrictNoSign } from '@libp2p/gossipsub';
import { createTopicScoreParams } from '@libp2p/gossipsub/score';
import { type Identify, identify } from '@libp2p/identify';
import type { Ed25519PrivateKey, Libp2p } from '@libp2p/interface';
import { type Ping, ping } from '@libp2p/ping';
import { tcp } from '@libp2p/tcp';
import type { ServiceFactoryMap } from 'libp2p';
import { createLibp2p } from 'libp2p';
import { AgentError } from '#base/error.ts';
import { interfacesFault, netlinkRemedy } from '#base/system/network-interfaces.ts';
import { membersMax } from '#base/wire/cluster/configuration.ts';
import { gossipRecordBytesMax, gossipTopicNames, topicPrefix } from '#base/wire/cluster/gossip.ts';
import { createHandshakeWatch } from '#base/wire/cluster/handshake-watch.ts';
import type { NetworkKeys } from '#base/wire/trust/network-key.ts';
import { lazyYamux } from './lazy-window.ts';
import { addressSorter, dialOpts } from './pnet/dial-options.ts';
import { createHandshakeLimiter } from './pnet/handshake-limiter.ts';
import { quietNoise } from './pnet/noise.ts';
import { createProtector, type Traffic } from './pnet/protector.ts';
import { silentLogger } from './pnet/silent-logger.ts';

/** Connections of all peers together: every member may have a link here, for a moment two. */
const connectionsMax = 2 * membersMax;
/** New connections a second from one address: a NAT or a container network is one address. */
const inboundPerSecondMax = 200;
/** Across all addresses; each has its own limit too (pnet/handshake-limiter.ts). */
const inboundPendingMax = 1024;
/** The timeout for dialling all addresses of a peer. */
const dialTimeoutMs = 9000;
const inboundUpgradeTimeoutMs = 3000;
/**
 * How long one address of a peer is dialled before its next one. A connection takes four round
 * trips, each up to 0.7 s on a busy line at home; where nothing at all comes back it ends sooner
 * (dial-options.ts).
 */
export const addressDialTimeoutMs = 3000;
/**
 * Receive window of a stream. Kept at its first size, so that a snapshot has at most this much in
 * flight before a heartbeat.
 */
const streamWindowBytes = 256 * 1024;
const gossipHeartbeatMs = 1000;
/**
 * Gossipsub answers an IWANT with all wanted records in one message, and forgets a peer that sends
 * a longer one than this.
 */
const gossipMessageBytesMax = 4 * 1024 * 1024;
/**
 * Each record is pushed to about five neighbours, and rarely offered to others. A lost one arrives
 * with the next exchange (gossip.ts).
 */
export const gossipDegree = {
  D: 4,
  Dlo: 3,
  Dhi: 6,
  Dscore: 2,
  Dout: 1,
  floodPublish: false,
  Dlazy: 1,
  gossipFactor: 0,
  mcacheGossip: 1,
};

/**
 * Only rejected records count: after three, a peer's pushes are ignored until the penalty has
 * decayed. It halves in 35 s. A quiet topic must cost nobody anything.
 */
const topicScore = createTopicScoreParams({
  topicWeight: 1,
  timeInMeshWeight: 0,
  firstMessageDeliveriesWeight: 0,
  meshMessageDeliveriesWeight: 0,
  meshFailurePenaltyWeight: 0,
  invalidMessageDeliveriesWeight: -10,
  invalidMessageDeliveriesDecay: 0.99,
});

export type HostServices = {
  identify: Identify;
  ping: Ping;
  pubsub: GossipSub;
  ownAddresses: OwnAddresses;
};
export type Host = Libp2p<HostServices>;

export interface HostOptions {
  readonly privateKey: Ed25519PrivateKey;
  readonly listen: readonly string[];
  readonly announce: readonly string[];
  /** Asked for at every connection: they may change while the host runs. */
  readonly networkKeys: () => NetworkKeys;
  /** The host adds the bytes that it sends and receives to these counters. */
  readonly traffic?: Traffic;
  /** An incoming connection did not get through the handshake. */
  readonly onHandshakeFailed?: (address: string) => void;
}

/**
 * The id by which duplicates are dropped before validation; most messages arrive three or four
 * times. It includes the topic, or a peer could suppress a record by sending it on the wrong topic
 * first.
 */
export const messageId = ({ topic, data }: { topic: string; data: Uint8Array }): Buffer =>
  hash('sha256', Buffer.concat([Buffer.from(`${topic}\n`), data]), 'buffer');

interface OwnAddresses {
  /** The current addresses. The machine's addresses may change while the host runs. */
  list(): string[];
}

/**
 * A host's dialable addresses: those that it announces, or else all that it listens on. libp2p's
 * own list omits public addresses until AutoNAT confirms them, which never happens in a private
 * network.
 */
export const ownAddresses: ServiceFactoryMap<{ ownAddresses: OwnAddresses }>['ownAddresses'] = ({
  addressManager,
  peerId,
}) => {
  let last: string[] = [];
  return {
    list: () => {
      const end = `/p2p/${peerId}`;
      try {
        const found = addressManager.getAddressesWithMetadata();
        const texts = found.map(({ multiaddr }) => `${multiaddr}`);
        last = [...new Set(texts.map((text) => (text.endsWith(end) ? text : text + end)))];
      } catch {
        // Listing interfaces needs a file descriptor; with none free, keep the last list.
      }
      return last;
    },
  };
};

/** A host that is not started yet. */
/** A wildcard stands for the addresses of all interfaces, which the other members must learn. */
function checkWildcards(listen: readonly string[]): void {
  const hasWildcard = listen.some((address) => /^\/ip[46]\/(0\.0\.0\.0|::)\//.test(address));
  const fault = hasWildcard ? interfacesFault() : null;
  if (fault !== null) throw new AgentError('unavailable', `${fault}; ${netlinkRemedy}`);
}

export async function createHost(options: HostOptions): Promise<Host> {
  checkWildcards(options.listen);
  const watch = createHandshakeWatch((address) => options.onHandshakeFailed?.(address));
  const handshakes = createHandshakeLimiter();
  return createLibp2p<HostServices>({
    start: false,
    privateKey: options.privateKey,
    logger: silentLogger,
    addresses: { listen: [...options.listen], announce: [...options.announce] },
    transports: [
      tcp({ dialOpts, inboundSocketInactivityTimeout: 0, outboundSocketInactivityTimeout: 0 }),
    ],
    connectionProtector: createProtector(options.networkKeys, {
      watch,
      traffic: options.traffic,
    }),
    connectionEncrypters: [quietNoise()],
    streamMuxers: [
      lazyYamux({
        enableKeepAlive: false,
        streamOptions: {
          initialStreamWindowSize: streamWindowBytes,
          maxStreamWindowSize: streamWindowBytes,
        },
      }),
    ],
    connectionManager: {
      maxConnections: connectionsMax,
      inboundConnectionThreshold: inboundPerSecondMax,
      maxIncomingPendingConnections: inboundPendingMax,
      dialTimeout: dialTimeoutMs,
      addressDialTimeout: addressDialTimeoutMs,
      addressSorter,
      inboundUpgradeTimeout: inboundUpgradeTimeoutMs,
      reconnectRetries: 0,
    },
    connectionMonitor: { enabled: false },
    // Peers must not expire while linked: libp2p reports a disconnect only to the protocols that it
    // remembers for the peer, so gossipsub would keep the peer in its mesh.
    peerStore: { maxPeerAge: Number.POSITIVE_INFINITY },
    // A private network has only private addresses; the default would deny nothing here either,
    // but a later default must not.
    connectionGater: {
      denyDialMultiaddr: () => false,
      denyInboundConnection: (connection) => !handshakes.admits(connection),
      denyInboundEncryptedConnection: (_peer, connection) => {
        handshakes.passed(connection);
        watch.passed(connection);
        return false;
      },
    },
    services: {
      ownAddresses,
      identify: identify({ maxInboundStreams: 4, maxOutboundStreams: 4 }),
      ping: ping(),
      pubsub: gossipsub({
        // Records are already signed by their publisher (records.ts).
        globalSignaturePolicy: StrictNoSign,
        fallbackToFloodsub: false,
        allowPublishToZeroTopicPeers: true,
        ignoreDuplicatePublishError: true,
        msgIdFn: messageId,
        // For small records an IDONTWANT costs more than the duplicate.
        idontwantMinDataSize: 2 * gossipRecordBytesMax,
        heartbeatInterval: gossipHeartbeatMs,
        ...gossipDegree,
        maxInboundDataLength: gossipMessageBytesMax,
        maxOutboundBufferSize: 1024 * 1024,
        doPX: false,
        scoreParams: {
          // Many agents may share one address, so this must not lower their score.
          IPColocationFactorWeight: 0,
          topics: Object.fromEntries(
            gossipTopicNames.map((name) => [topicPrefix + name, topicScore]),
          ),
        },
      }),
    },
  });
}
