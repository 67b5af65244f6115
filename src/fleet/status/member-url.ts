/** Decides whether the URL of another member's HTTP port leads to that member from this machine. */
import { isLoopbackUrl } from '#base/system/loopback.ts';

export interface Located {
  readonly statusUrl: string | null;
  /** Its multiaddrs in the mesh. */
  readonly addresses: readonly string[];
}

const hostsOf = ({ addresses }: Located): string =>
  [...new Set(addresses.map((address) => address.split('/')[2]))].sort().join();

/**
 * A loopback URL leads to the reader's own machine. So it is kept only if both agents run on one
 * machine, and this one listens on loopback too, which puts the reader on that machine.
 */
export function urlSeenFrom(own: Located, other: Located): string | null {
  const { statusUrl } = other;
  if (!isLoopbackUrl(statusUrl)) return statusUrl;
  const isBeside =
    isLoopbackUrl(own.statusUrl) &&
    statusUrl !== own.statusUrl &&
    other.addresses.length > 0 &&
    hostsOf(other) === hostsOf(own);
  return isBeside ? statusUrl : null;
}
