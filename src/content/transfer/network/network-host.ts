/**
 * A libp2p host on the public IPFS network. It listens nowhere, and is only a client of the DHT.
 * It enters through the bootstrap peers, and through those that worked before.
 */
import { join } from 'node:path';
import { yamux } from '@chainsafe/libp2p-yamux';
import { identify } from '@libp2p/identify';
import type { Libp2p } from '@libp2p/interface';
import { type KadDHT, kadDHT } from '@libp2p/kad-dht';
import { ping } from '@libp2p/ping';
import { tcp } from '@libp2p/tcp';
import { multiaddr } from '@multiformats/multiaddr';
import { ipnsSelector } from 'ipns/selector';
import { ipnsValidator } from 'ipns/validator';
import { createLibp2p } from 'libp2p';
import { z } from 'zod';
import type { Ms } from '../../../base/brand.ts';
import { AgentError, errorText } from '../../../base/error.ts';
import { quietNoise } from '../../../mesh/pnet/noise.ts';
import { silentLogger } from '../../../mesh/pnet/silent-logger.ts';
import { writeDurably } from '../../../system/durable-file.ts';
import { checkedJson, readStoredJson } from '../../../system/stored-file.ts';
import { openHostKey } from '../host-key.ts';
import { type AddressPolicy, privateAdvice } from './addresses.ts';
import type { NetworkSettings } from './network-service.ts';

const connectionsMax = 200;
const dialMsMax: Ms = 10_000;
const rememberedMax = 32;
const rememberEveryMs: Ms = 600_000;

const peersSchema = z.object({ bootstrap: z.array(z.string()), peers: z.array(z.string()) });

export interface NetworkHost {
  readonly libp2p: Libp2p;
  readonly dht: KadDHT;
  /** Dials the known peers if none of the DHT is connected. Throws `unavailable`. */
  enter(): Promise<void>;
  /** Notes the connected peers of the DHT for the next start. */
  remember(): Promise<void>;
}

/** Peers that were found through other bootstrap peers may belong to another network. */
function rememberedPeers(file: string, bootstrap: readonly string[]): string[] {
  try {
    const stored = readStoredJson(file, peersSchema);
    return stored?.bootstrap.join() === bootstrap.join() ? stored.peers : [];
  } catch {
    return []; // the next `remember` replaces the file
  }
}

function dialFailureOf(thrown: unknown): string {
  const [first] = thrown instanceof AggregateError ? thrown.errors : [];
  if (first === undefined) return 'ipfsNetwork.bootstrap is empty';
  const isDenied = first instanceof Error && first.name === 'DialDeniedError';
  return isDenied ? `the first has no public address; ${privateAdvice}` : errorText(first);
}

export async function startNetworkHost(
  { dir, bootstrap }: NetworkSettings,
  policy: AddressPolicy,
): Promise<NetworkHost> {
  const file = join(dir, 'peers.json');
  /** libp2p's type lacks `lookup`, but the options reach `net.connect` as they are. */
  const dialOpts = { noDelay: true, lookup: policy.lookup };
  const libp2p = await createLibp2p({
    privateKey: await openHostKey(dir, () => undefined),
    logger: silentLogger,
    transports: [tcp({ dialOpts })],
    connectionEncrypters: [quietNoise()],
    streamMuxers: [yamux()],
    connectionManager: { maxConnections: connectionsMax },
    connectionMonitor: { enabled: false },
    connectionGater: { denyDialMultiaddr: (address) => !policy.isDialable(`${address}`) },
    services: {
      identify: identify(),
      ping: ping(),
      dht: kadDHT({
        clientMode: true,
        initialQuerySelfInterval: 0,
        validators: { ipns: ipnsValidator },
        selectors: { ipns: ipnsSelector },
        peerInfoMapper: (peer) => ({
          ...peer,
          multiaddrs: peer.multiaddrs.filter((address) => policy.isDialable(`${address}`)),
        }),
      }),
    },
  });
  /** The addresses of the connected peers that serve the DHT. */
  const servers = new Map<string, string>();
  libp2p.addEventListener('peer:identify', ({ detail: { peerId, protocols, connection } }) => {
    if (protocols.includes('/ipfs/kad/1.0.0') && connection.status === 'open')
      servers.set(`${peerId}`, `${connection.remoteAddr}`);
  });
  libp2p.addEventListener('peer:disconnect', ({ detail }) => servers.delete(`${detail}`));
  let rememberedMs = -Infinity;

  async function enter(): Promise<void> {
    if (servers.size > 0) return;
    const known = new Set([...bootstrap, ...rememberedPeers(file, bootstrap)]);
    const dial = async (address: string): Promise<unknown> =>
      libp2p.dial(multiaddr(address), { signal: AbortSignal.timeout(dialMsMax) });
    await Promise.any([...known].map(dial)).catch((cause: unknown) => {
      const text = `no bootstrap peer of the DHT answers: ${dialFailureOf(cause)}`;
      throw new AgentError('unavailable', text, { cause });
    });
  }

  let savedCount = 0;
  async function remember(): Promise<void> {
    const peers = [...servers.values()].slice(0, rememberedMax);
    const isDue = performance.now() - rememberedMs > rememberEveryMs;
    if (peers.length <= (isDue ? 0 : savedCount)) return;
    rememberedMs = performance.now();
    savedCount = peers.length;
    // A full disk must not stop the work. The bootstrap peers remain.
    await writeDurably(file, checkedJson({ bootstrap, peers })).catch(() => undefined);
  }

  return { libp2p, dht: libp2p.services.dht, enter, remember };
}
