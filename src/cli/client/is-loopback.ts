/**
 * Decides whether a URL certainly leads to this machine. Only its address counts, because DNS can
 * point a name anywhere.
 */

import { bareHostOf, isLoopback } from '#base/system/loopback.ts';
import { networkInterfaces } from '#base/system/network-interfaces.ts';

export function isOwnUrl(url: string, interfaces = networkInterfaces()): boolean {
  const host = bareHostOf(new URL(url));
  if (isLoopback(host)) return true;
  return Object.values(interfaces).some((own) => own?.some(({ address }) => address === host));
}
