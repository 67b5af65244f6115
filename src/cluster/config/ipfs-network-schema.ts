/** The section `ipfsNetwork`: announcing to the public IPFS network, and fetching from it. */
import { z } from 'zod';
import { announcedAddress } from './addresses.ts';

/** The bootstrap peers of kubo 0.43. */
const publicBootstrap = [
  '/dnsaddr/bootstrap.libp2p.io/p2p/QmNnooDu7bfjPFoTZYxMNLWUQJyrVwtbZg5gBMjTezGAJN',
  '/dnsaddr/bootstrap.libp2p.io/p2p/QmQCU2EcMqAqQPR2i9bChDtGNJchTbq5TbXJJ16u19uLTa',
  '/dnsaddr/bootstrap.libp2p.io/p2p/QmbLHAnMoJPWSCR5Zhtx6BHJX9KiKNN6tpvbUcqanj75Nb',
  '/dnsaddr/bootstrap.libp2p.io/p2p/QmcZf59bWwK5XFi76CZX8cbJ4BhTzzA3gU1ZjYZcYW3dwt',
  '/dnsaddr/va1.bootstrap.libp2p.io/p2p/12D3KooWKnDdG3iXw9eTFijk3EWSunZcFi54Zka4wmtqtt6rPxc8',
  '/ip4/104.131.131.82/tcp/4001/p2p/QmaCpDMGvV2BGHeYERUEnRQAwe3N8SzbUtfsmvsqQLuvuJ',
];

const router = z
  .url({ protocol: /^https?$/, error: 'must be an http or https URL' })
  .refine((text) => !/[@?#]/.test(text), 'must have no login, query or fragment');

export const ipfsNetworkSchema = z.strictObject({
  /** Tells the DHT that `gateway.url` has the public roots, and publishes the public names. */
  announce: z.boolean().default(false),
  /** Pins by CID and followed names may ask the network. */
  fetch: z.boolean().default(false),
  /** The first peers of the DHT. */
  bootstrap: z.array(announcedAddress).max(64).default(publicBootstrap),
  /** Servers of `/routing/v1` that a search asks beside the DHT. Each learns the CID. */
  routers: z.array(router).max(8).default([]),
  /** Peers and providers at private and loopback addresses may be dialled. */
  allowPrivateAddresses: z.boolean().default(false),
});
