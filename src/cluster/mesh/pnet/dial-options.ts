/**
 * Dial options and address order for libp2p. It tries a peer's addresses in sequence, and an
 * unreachable one would otherwise take the full handshake timeout.
 */
import { BlockList, isIP } from 'node:net';
import os from 'node:os';
import type { Address } from '@libp2p/interface';
import { isLoopback, isPrivate } from '@libp2p/utils';
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr';
import type { PeerId } from '#base/brand.ts';
import { networkedAddresses } from '#base/network-cards.ts';

/** Long enough for TCP to retransmit a lost SYN, which it does after one second. */
const connectMsMax = 1200;
/**
 * Clouds and VPNs give a card a network of one address, its own. Those of its neighbours have these
 * many leading bits in common with it: so large is the range for carriers, which Tailscale takes.
 */
const sharedBits = 10;
const addressBits = 32;

/** Handed to `net.connect` as it is: libp2p's type knows `noDelay` and not `timeout`. */
export const dialOpts = { noDelay: true, timeout: connectMsMax };

let ownNetworks: BlockList | null = null;

/** Without netlink or a free descriptor there are none, which only changes the order of dials. */
function networkInterfaces(): ReturnType<typeof os.networkInterfaces> {
  try {
    return os.networkInterfaces();
  } catch {
    return {};
  }
}

/** This machine's networks, cached for one event-loop tick, since a sort asks for each pair. */
function readNetworks(): BlockList {
  if (ownNetworks !== null) return ownNetworks;
  const networks = new BlockList();
  for (const { address, cidr, family } of networkedAddresses(networkInterfaces())) {
    const bits = Number(cidr?.split('/')[1] ?? addressBits);
    if (family === 'IPv4')
      networks.addSubnet(address, bits === addressBits ? sharedBits : bits, 'ipv4');
    else networks.addSubnet(address, bits, 'ipv6');
  }
  ownNetworks = networks;
  queueMicrotask(() => {
    ownNetworks = null;
  });
  return networks;
}

/** The lower, the earlier it is dialled. */
function priorityOf(address: Multiaddr): number {
  if (isLoopback(address)) return 3;
  if (!isPrivate(address)) return 1;
  const [, , host = ''] = `${address}`.split('/');
  const version = isIP(host);
  if (version === 0) return 3; // localhost by its name
  return readNetworks().check(host, version === 4 ? 'ipv4' : 'ipv6') ? 0 : 2;
}

/**
 * The order of a peer's addresses, for libp2p's `connectionManager`: those in a network of this
 * machine come first, since public ones cost money and are often filtered, and loopback last. Other
 * private ones come after the public ones: most are of the peer's own containers, and silent.
 */
export const addressSorter = (a: Address, b: Address): -1 | 0 | 1 =>
  Math.sign(priorityOf(a.multiaddr) - priorityOf(b.multiaddr)) as -1 | 0 | 1;

/**
 * An address of a peer as libp2p takes it; none if it doesn't parse or names somebody else. Most
 * come from gossip, and one that libp2p refuses would keep the others from being tried.
 */
export function dialTargets(address: string, peer: PeerId): Multiaddr[] {
  try {
    const parsed = multiaddr(address);
    const named = parsed.getComponents().filter(({ name }) => name === 'p2p');
    if (named.length === 0) return [parsed.encapsulate(`/p2p/${peer}`)];
    return named.length === 1 && named[0]?.value === peer ? [parsed] : [];
  } catch {
    return [];
  }
}
