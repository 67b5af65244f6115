/** Recognises the addresses and the name that mean this machine only. */
import { BlockList, isIP } from 'node:net';

const loopback = new BlockList();
loopback.addSubnet('127.0.0.0', 8, 'ipv4');
loopback.addAddress('::1', 'ipv6');

export function isLoopback(host: string): boolean {
  if (host === 'localhost') return true;
  const family = isIP(host);
  if (family === 0) return false;
  return loopback.check(host, family === 4 ? 'ipv4' : 'ipv6');
}

/** A URL's host name, without the brackets of an IPv6 address. */
export const bareHostOf = (url: URL): string => url.hostname.replace(/^\[(.*)\]$/, '$1');
