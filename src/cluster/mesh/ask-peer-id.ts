/**
 * Finds the peer id at an address by dialling it and completing the handshake. Used for peers of
 * external ipfs-clusters that are configured as host and port.
 */
import { noise } from '@chainsafe/libp2p-noise';
import { yamux } from '@chainsafe/libp2p-yamux';
import { tcp } from '@libp2p/tcp';
import { multiaddr } from '@multiformats/multiaddr';
import { createLibp2p } from 'libp2p';
import type { PeerId } from '#base/brand.ts';
import { AgentError, errorText } from '#base/error.ts';
import { onlyNetworkKey } from '#base/wire/trust/network-key.ts';
import { createProtector } from './pnet/protector.ts';

const askMsMax = 5000;

function guardOf(secret: string): ReturnType<typeof createProtector> {
  const keys = onlyNetworkKey(secret);
  return createProtector(() => keys);
}

/** `secret`: 64 hex digits of the private network that it is in; null: none. */
export async function askPeerId(
  address: string,
  secret: string | null,
  signal: AbortSignal,
): Promise<PeerId> {
  const host = await createLibp2p({
    addresses: { listen: [] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    ...(secret === null ? {} : { connectionProtector: guardOf(secret) }),
    connectionGater: { denyDialMultiaddr: () => false },
    connectionMonitor: { enabled: false },
  });
  const late = AbortSignal.any([signal, AbortSignal.timeout(askMsMax)]);
  try {
    const connection = await host.dial(multiaddr(address), { signal: late });
    return connection.remotePeer.toString() as PeerId;
  } catch (cause) {
    signal.throwIfAborted();
    const why = errorText(cause);
    const key = secret === null ? 'without a secret' : 'with this secret';
    const text = `no libp2p peer ${key} answers at ${address} (${why})`;
    throw new AgentError('unavailable', text, { cause });
  } finally {
    await host.stop();
  }
}
