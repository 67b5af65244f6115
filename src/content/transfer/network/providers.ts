/** Turns the addresses of strangers into sources of verified blocks, by HTTP and by Bitswap. */
import type { Connection } from '@libp2p/interface';
import { createHttpClient } from '#base/system/http-client.ts';
import { blockKey, matchesKey } from '../../ipld/cid-text.ts';
import { askGateway } from '../sources/gateway-request.ts';
import { rawBlock } from '../sources/gateway-source.ts';
import { pauseTextOf } from '../sources/rate-limit.ts';
import { type AddressPolicy, undialableReasonOf, withoutPeerId } from './addresses.ts';
import { startBitswapClient } from './bitswap-client.ts';
import type { Dht } from './dht.ts';
import type { NetworkHost } from './network-host.ts';
import { type ProviderSource, progressBytes } from './provider-session.ts';

const connectionsPerServer = 8;
const addressesMax = 32;
/** Each URL counts towards a search's limit of providers. */
const urlsPerPeerMax = 2;

export interface Providers {
  /** The sources behind one peer's addresses. Without addresses, the DHT is asked for them. */
  forPeer(id: string | null, addresses: readonly string[]): ProviderSource[];
  /** The same for multiaddrs of any peers. */
  forOrigins(origins: readonly string[]): ProviderSource[];
}

export async function createProviders(
  host: NetworkHost,
  dht: Pick<Dht, 'findAddresses'>,
  policy: AddressPolicy,
): Promise<Providers> {
  const askPeer = await startBitswapClient(host.libp2p);
  // A proxy would resolve the names, and so evade the check of their addresses.
  const options = { direct: true, lookup: policy.lookup, connections: connectionsPerServer };
  const http = createHttpClient(options);

  const byHttp = (baseUrl: string): ProviderSource => ({
    name: baseUrl,
    delayReason: () => pauseTextOf(baseUrl),
    get: async (cid, signal, onBytes) => {
      const url = new URL(`${baseUrl}/ipfs/${cid}?format=raw`);
      // A pause that the provider has asked for is no stall.
      const onWait = (): void => onBytes?.(progressBytes);
      const bytes = await askGateway(http, url, { ...rawBlock, signal, onBytes, onWait });
      if (bytes === null || (await matchesKey(blockKey(cid), bytes))) return bytes;
      throw new Error('it sent a block that does not match its hash');
    },
  });

  function byBitswap(id: string, addresses: readonly string[]): ProviderSource {
    let found = addresses;
    let connection: Connection | undefined;
    const get: ProviderSource['get'] = async (cid, signal, onBytes) => {
      if (found.length === 0) found = await dht.findAddresses(id, signal);
      if (connection?.status !== 'open') connection = await host.dial(id, found, signal);
      host.protect(connection);
      return askPeer(connection, cid, signal, onBytes);
    };
    return { name: id, key: `${id} ${addresses.toSorted()}`, get };
  }

  function forPeer(id: string | null, given: readonly string[]): ProviderSource[] {
    const addresses = given.map(withoutPeerId).filter(Boolean);
    const urls = [...new Set(addresses.flatMap((one) => policy.httpUrlOf(one) ?? []))];
    // libp2p resolves a dnsaddr, and checks the addresses that it stands for.
    const dialable = addresses.filter((one) => policy.isDialable(one) || /^\/dnsaddr\//.test(one));
    const sources = urls.slice(0, id === null ? addressesMax : urlsPerPeerMax).map(byHttp);
    if (id !== null && (dialable.length > 0 || addresses.length === 0))
      sources.push(byBitswap(id, dialable.slice(0, addressesMax)));
    if (sources.length > 0) return sources;
    const undialableReason =
      dialable.length > 0 ? 'its address lacks /p2p/ID' : undialableReasonOf(addresses);
    return [{ name: id ?? addresses.join(', '), undialableReason, get: async () => null }];
  }

  return {
    forPeer,
    forOrigins: (origins) =>
      [...Map.groupBy(origins, (one) => /\/p2p\/(\w+)$/.exec(one)?.[1] ?? null)].flatMap(
        ([id, addresses]) => forPeer(id, addresses),
      ),
  };
}
