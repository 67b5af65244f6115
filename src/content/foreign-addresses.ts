/**
 * Drops the addresses of other content hosts that lead back to this one. With a fixed port, those
 * on loopback and on container bridges are the same on every machine.
 */
import type { Provider } from '#base/wire/provider.ts';

const bare = (address: string): string =>
  address
    .replace(/\/p2p\/[^/]+$/, '')
    .replace('/ip4/0.0.0.0/', '/ip4/127.0.0.1/')
    .replace('/ip6/::/', '/ip6/::1/');

/** `own` has the addresses that this host listens on, and those that it gives to others. */
export function withoutOwnAddresses(
  providers: readonly Provider[],
  own: readonly string[],
): Provider[] {
  const here = new Set(own.map(bare));
  return providers.map((provider) => ({
    ...provider,
    addresses: provider.addresses.filter((address) => !here.has(bare(address))),
  }));
}
