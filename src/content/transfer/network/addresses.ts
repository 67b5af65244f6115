/**
 * Decides which addresses of strangers may be dialled. Anybody can put any address into the DHT, so
 * one that leads into this machine or its network is refused, also if a DNS name hides it.
 */
import { lookup } from 'node:dns';
import { isIP, type LookupFunction, SocketAddress } from 'node:net';
import { isPrivateIp } from '@libp2p/utils';
import { bareHostOf } from '../../../system/loopback.ts';

export const privateAdvice = 'ipfsNetwork.allowPrivateAddresses permits private ones';

const addressForm =
  /^\/(?:ip[46]|dns[46]?)\/([\w.:-]+)\/tcp\/(\d+)(\/https|\/tls\/http|\/http)?(?:\/p2p\/\w+)?$/;
/** IPv6 outside 2000::/3 is local, or embeds an IPv4 address. */
const globalUnicast = /^[23][0-9a-f]{3}:/;

function isPublicIp(text: string): boolean {
  if (isIP(text) === 4) return isPrivateIp(text) === false;
  const { address } = new SocketAddress({ address: text, family: 'ipv6' });
  return globalUnicast.test(address) && isPrivateIp(address) === false;
}

/** Resolves a name to its public addresses only. */
const publicLookup: LookupFunction = (host, options, done) =>
  lookup(host, { ...options, all: true }, (error, all) => {
    const allowed = error ? [] : all.filter(({ address }) => isPublicIp(address));
    const [first] = allowed;
    if (first === undefined)
      done(error ?? new Error(`${host} has no public address; ${privateAdvice}`), '');
    else if (options.all) done(null, allowed);
    else done(null, first.address, first.family);
  });

export interface AddressPolicy {
  /** Every connection must use it, since only then a name's address is known. */
  readonly lookup: LookupFunction;
  /** Whether libp2p may dial this multiaddr. */
  isDialable(address: string): boolean;
  /** The origin of an HTTP provider that may be asked, or null. */
  originOf(address: string): string | null;
}

export function createAddressPolicy(allowsPrivate: boolean): AddressPolicy {
  const isAllowed = (host: string): boolean =>
    allowsPrivate || isIP(host) === 0 || isPublicIp(host);
  return {
    lookup: allowsPrivate ? lookup : publicLookup,
    isDialable: (address) => {
      const [, host, , scheme] = addressForm.exec(address) ?? [];
      return host !== undefined && scheme === undefined && isAllowed(host);
    },
    originOf: (address) => {
      const [, host = '', port, scheme] = addressForm.exec(address) ?? [];
      if (scheme === undefined) return null;
      const authority = `${host.includes(':') ? `[${host}]` : host}:${port}`;
      // A URL reads some names, such as 2130706433, as an IP address.
      const url = URL.parse(`${scheme === '/http' ? 'http' : 'https'}://${authority}`);
      return url !== null && isAllowed(bareHostOf(url)) ? url.origin : null;
    },
  };
}
