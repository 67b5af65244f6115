/** Recognises the addresses and the name that mean this machine only. */
import { BlockList, isIP } from 'node:net';

const loopback = new BlockList();
// Also matches the IPv4-mapped addresses of this subnet.
loopback.addSubnet('127.0.0.0', 8, 'ipv4');
loopback.addAddress('::1', 'ipv6');

export function isLoopback(host: string): boolean {
  if (host === 'localhost') return true;
  const family = isIP(host);
  // This runs for every HTTP request, and a BlockList check allocates a native object.
  if (family === 4) return host.startsWith('127.');
  return family === 6 && loopback.check(host, 'ipv6');
}

/** A URL's host name, without the brackets of an IPv6 address. */
export const bareHostOf = (url: URL): string => url.hostname.replace(/^\[(.*)\]$/, '$1');

export function isLoopbackUrl(text: string | null): boolean {
  const url = URL.parse(text ?? '');
  return url !== null && isLoopback(bareHostOf(url));
}

/** Whether these multiaddrs can be dialled only from the machine that has them. */
export const areAllLoopback = (addresses: readonly string[]): boolean =>
  addresses.length > 0 && addresses.every((address) => isLoopback(address.split('/')[2] ?? ''));
