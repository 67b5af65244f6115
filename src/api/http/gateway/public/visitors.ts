/** Tells visitors apart by their addresses. */

import { isIPv6, SocketAddress } from 'node:net';

/** An IPv6 visitor usually has a whole /64. */
export function visitorOf(address: string): string {
  const plain = address.replace(/^::ffff:(?=\d+\.)/i, '');
  if (!isIPv6(plain)) return plain;
  const canonical = new SocketAddress({ address: plain.replace(/%.*/, ''), family: 'ipv6' })
    .address;
  const [head = [], tail = []] = canonical
    .split('::')
    .map((half) => half.split(':').filter(Boolean));
  const zeros = Array<string>(8 - head.length - tail.length).fill('0');
  return [...head, ...zeros, ...tail].slice(0, 4).join(':');
}
