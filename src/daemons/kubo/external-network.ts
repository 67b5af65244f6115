/** Finds out which network an external kubo is in. Its API does not show whether it has a key. */
import { createConnection } from 'node:net';
import type { Ms } from '#base/brand.ts';
import { bareHostOf } from '#base/system/loopback.ts';
import type { DaemonClient } from '../daemon-client.ts';
import { firstPort } from '../listen-address.ts';
import { type KuboNetwork, networkOf } from './kubo-network.ts';
import { listenAddressesOf, showConfig } from './kubo-rpc.ts';

const greetingMsMax: Ms = 1000;
const multistream = Buffer.from('\x13/multistream/1.0.0\n', 'latin1');

/** A peer without a key greets in the clear, one with a key by a nonce. null: no greeting. */
function hasKeyAt(host: string, port: number): Promise<boolean | null> {
  const { promise, resolve } = Promise.withResolvers<boolean | null>();
  const socket = createConnection({ host, port, signal: AbortSignal.timeout(greetingMsMax) });
  socket.on('error', () => resolve(null)).on('close', () => resolve(null));
  socket.on('readable', () => {
    const greeting: Buffer | null = socket.read(multistream.length);
    if (greeting?.length === multistream.length) resolve(!greeting.equals(multistream));
  });
  socket.write(multistream);
  return promise.finally(() => socket.destroy());
}

/** Asks kubo's swarm port, on the host of its API. */
async function hasKey(client: DaemonClient, signal: AbortSignal): Promise<boolean | null> {
  const addresses = await listenAddressesOf(client, signal);
  // QUIC does not work with a key.
  if (addresses.some((address) => address.includes('/udp/'))) return false;
  const port = firstPort(addresses);
  return port === null ? null : hasKeyAt(bareHostOf(new URL(client.url)), port);
}

/** null if it neither shows its configuration nor greets. */
export async function externalNetworkOf(
  client: DaemonClient,
  signal: AbortSignal,
): Promise<KuboNetwork | null> {
  const config = await showConfig(client, signal);
  if (config !== null && networkOf(config, null) === 'local') return 'local';
  const isKeyed = await hasKey(client, signal);
  if (isKeyed !== null) return isKeyed ? 'private' : 'public';
  return config && networkOf(config, null);
}
