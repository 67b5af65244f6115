/** A libp2p host on the public IPFS network. It listens nowhere, and dials by TCP and WebSocket. */
import { yamux } from '@chainsafe/libp2p-yamux';
import { identify } from '@libp2p/identify';
import type { Connection, Libp2p } from '@libp2p/interface';
import { peerIdFromString } from '@libp2p/peer-id';
import { ping } from '@libp2p/ping';
import { tcp } from '@libp2p/tcp';
import { multiaddr } from '@multiformats/multiaddr';
import { createLibp2p } from 'libp2p';
import { quietNoise } from '#cluster/mesh/pnet/noise.ts';
import { silentLogger } from '#cluster/mesh/pnet/silent-logger.ts';
import { openHostKey } from '../host-key.ts';
import type { AddressPolicy } from './addresses.ts';
import { guardedWebSockets } from './web-sockets.ts';

const connectionsMax = 400;

export interface NetworkHost {
  readonly libp2p: Libp2p;
  /** Reuses an open connection to the peer, if there is one. */
  dial(id: string, addresses: readonly string[], signal: AbortSignal): Promise<Connection>;
  /** Makes `release` leave a provider's connection open, since the DHT may use it too. */
  protect(connection: Connection): void;
  release(connection: Connection): void;
}

export async function startNetworkHost(dir: string, policy: AddressPolicy): Promise<NetworkHost> {
  /** libp2p's type lacks `lookup`, but the options reach `net.connect` as they are. */
  const dialOpts = { noDelay: true, lookup: policy.lookup };
  const libp2p = await createLibp2p({
    privateKey: await openHostKey(dir, () => undefined),
    logger: silentLogger,
    transports: [tcp({ dialOpts }), guardedWebSockets(policy)],
    connectionEncrypters: [quietNoise()],
    streamMuxers: [yamux()],
    connectionManager: { maxConnections: connectionsMax },
    connectionMonitor: { enabled: false },
    connectionGater: { denyDialMultiaddr: (address) => !policy.isDialable(`${address}`) },
    services: { identify: identify({ runOnConnectionOpen: false }), ping: ping() },
  });
  const protectedConnections = new WeakSet<Connection>();
  // Every dial is given its addresses, so a peer's record would only take memory.
  libp2p.addEventListener('peer:disconnect', ({ detail }) => {
    libp2p.peerStore.delete(detail).catch(() => undefined);
  });

  return {
    libp2p,
    dial: async (id, addresses, signal) =>
      libp2p.getConnections(peerIdFromString(id)).find(({ status }) => status === 'open') ??
      libp2p.dial(
        addresses.map((one) => multiaddr(`${one}/p2p/${id}`)),
        { signal },
      ),
    protect: (connection) => void protectedConnections.add(connection),
    release: (connection) => {
      if (!protectedConnections.has(connection))
        connection.close().catch((error: Error) => connection.abort(error));
    },
  };
}
