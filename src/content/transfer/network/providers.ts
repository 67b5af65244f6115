/** Turns the addresses of strangers into sources of verified blocks, by HTTP and by Bitswap. */
import type { Libp2p, PeerId } from '@libp2p/interface';
import { peerIdFromString } from '@libp2p/peer-id';
import { multiaddr } from '@multiformats/multiaddr';
import { createHttpClient } from '../../../system/http-client.ts';
import { blockKey, matchesKey } from '../../formats/cid-text.ts';
import { askGateway } from '../sources/gateway-request.ts';
import { rawBlock } from '../sources/gateway-source.ts';
import { type AddressPolicy, privateAdvice } from './addresses.ts';
import { startBitswapClient } from './bitswap-client.ts';
import type { ProviderSource } from './provider-session.ts';

const connectionsPerOrigin = 8;
const addressesMax = 32;
/** Each origin takes a place in a search. */
const originsPerPeerMax = 2;

export interface Providers {
  /** The sources behind one peer's addresses. Without addresses, the DHT is asked for them. */
  ofPeer(id: string | null, addresses: readonly string[]): ProviderSource[];
  /** The same for multiaddrs of any peers. */
  ofOrigins(origins: readonly string[]): ProviderSource[];
}

const refused = (name: string): ProviderSource => ({
  name,
  refusal: `it has no public TCP or HTTP address; ${privateAdvice}`,
  get: async () => null,
});

export async function createProviders(libp2p: Libp2p, policy: AddressPolicy): Promise<Providers> {
  const askPeer = await startBitswapClient(libp2p);
  // A proxy would resolve the names, and so evade the check of their addresses.
  const how = { direct: true, lookup: policy.lookup, connections: connectionsPerOrigin };
  const http = createHttpClient(how);

  const byHttp = (origin: string): ProviderSource => ({
    name: origin,
    get: async (cid, signal, onBytes) => {
      const url = new URL(`${origin}/ipfs/${cid}?format=raw`);
      const bytes = await askGateway(http, url, { ...rawBlock, signal, onBytes });
      if (bytes === null || (await matchesKey(blockKey(cid), bytes))) return bytes;
      throw new Error('it sent a block that does not match its hash');
    },
  });

  function byBitswap(id: string, addresses: readonly string[]): ProviderSource {
    let peer: PeerId | undefined;
    const get: ProviderSource['get'] = async (cid, signal, onBytes) => {
      // An id that can't be parsed must fail only this source.
      peer ??= peerIdFromString(id);
      const [open] = libp2p.getConnections(peer).filter(({ status }) => status === 'open');
      const target = () => addresses.map((one) => multiaddr(`${one}/p2p/${id}`));
      const connection =
        open ?? (await libp2p.dial(addresses.length === 0 ? peer : target(), { signal }));
      return askPeer(connection, cid, signal, onBytes);
    };
    return { name: id, key: `${id} ${addresses.toSorted()}`, get };
  }

  function ofPeer(id: string | null, given: readonly string[]): ProviderSource[] {
    const addresses = given.map((one) => one.replace(/\/p2p\/\w+$/, '')).filter(Boolean);
    const origins = [...new Set(addresses.flatMap((one) => policy.originOf(one) ?? []))];
    // libp2p resolves a dnsaddr, and checks the addresses that it stands for.
    const dialable = addresses.filter((one) => policy.isDialable(one) || /^\/dnsaddr\//.test(one));
    const sources = origins.slice(0, id === null ? addressesMax : originsPerPeerMax).map(byHttp);
    if (id !== null && (dialable.length > 0 || addresses.length === 0))
      sources.push(byBitswap(id, dialable.slice(0, addressesMax)));
    return sources.length > 0 ? sources : [refused(id ?? addresses.join(', '))];
  }

  return {
    ofPeer,
    ofOrigins: (origins) =>
      [...Map.groupBy(origins, (one) => /\/p2p\/(\w+)$/.exec(one)?.[1] ?? null)].flatMap(
        ([id, addresses]) => ofPeer(id, addresses),
      ),
  };
}
