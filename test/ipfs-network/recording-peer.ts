/** A server of the DHT that records the key of every request, as every stranger could. */
import { noise } from '@chainsafe/libp2p-noise';
import { yamux } from '@chainsafe/libp2p-yamux';
import { identify } from '@libp2p/identify';
import { kadDHT, passthroughMapper } from '@libp2p/kad-dht';
import { ping } from '@libp2p/ping';
import { tcp } from '@libp2p/tcp';
import { createLibp2p } from 'libp2p';
import { CID } from 'multiformats/cid';

interface Inside {
  readonly rpc: { handleMessage(peer: unknown, message: { key?: Uint8Array }): unknown };
}

export interface RecordingPeer {
  readonly address: string;
  wasDialled(): boolean;
  /** Whether anybody has asked for, or stored, a record of this CID or IPNS name. */
  hasHeardOf(id: string): boolean;
}

export async function startRecordingPeer(): Promise<RecordingPeer> {
  const libp2p = await createLibp2p({
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    connectionManager: { inboundConnectionThreshold: 1000 },
    services: {
      identify: identify(),
      ping: ping(),
      dht: kadDHT({ clientMode: false, peerInfoMapper: passthroughMapper }),
    },
  });
  const { rpc } = libp2p.services.dht as unknown as Inside;
  const handle = rpc.handleMessage.bind(rpc);
  const keys: Buffer[] = [];
  rpc.handleMessage = (peer, message) => {
    keys.push(Buffer.from(message.key ?? []));
    return handle(peer, message);
  };
  let wasDialled = false;
  libp2p.addEventListener('peer:connect', () => {
    wasDialled = true;
  });
  return {
    address: `${libp2p.getMultiaddrs()[0]}`,
    wasDialled: () => wasDialled,
    hasHeardOf: (id) =>
      keys.some((key) => key.includes(Buffer.from(CID.parse(id).multihash.bytes))),
  };
}
