/**
 * Decides which addresses of strangers may be dialled. Anybody can put any address into the DHT, so
 * one that leads into this machine or its network is refused, also if a DNS name hides it.
 */
import { lookup } from 'node:dns';
import { isIP, type LookupFunction, SocketAddress } from 'node:net';
import { isPrivateIp } from '@libp2p/utils';
import { bareHostOf } from '#base/system/loopback.ts';
import { listOf } from '#base/words.ts';

export const privateAdvice = 'ipfsNetwork.allowPrivateAddresses permits private ones';

const addressForm =
  /^\/(?:ip[46]|dns[46]?)\/([\w.:-]+)(?:\/tcp\/(\d+))?(\/tls(?:\/sni\/([\w.-]+))?)?(?:\/(https?|wss?))?$/;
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

export interface PeerAddresses {
  readonly id: string;
  readonly addresses: readonly string[];
}

export const withoutPeerId = (address: string): string => address.replace(/\/p2p\/\w+$/, '');

/** Where a multiaddr leads: its hosts, and its origin if it speaks HTTP. */
interface Endpoint {
  readonly hosts: readonly string[];
  readonly origin: string | null;
}

/** Returns null for a transport that this node lacks. */
function endpointOf(address: string): Endpoint | null {
  const [, host, port, tls, sni, scheme = ''] = addressForm.exec(withoutPeerId(address)) ?? [];
  const isHttp = scheme.startsWith('http');
  if (host === undefined || (port === undefined && !isHttp) || (tls && !scheme)) return null;
  const protocol = tls || scheme === 'https' ? 'https' : 'http';
  // A URL reads some names, such as 2130706433, as an IP address.
  const urlOf = (name: string): URL | null =>
    URL.parse(`${protocol}://${name.includes(':') ? `[${name}]` : name}:${port ?? ''}`);
  const given = urlOf(host);
  const named = urlOf(sni ?? host);
  if (given === null || named === null) return null;
  return { hosts: [given, named].map(bareHostOf), origin: isHttp ? named.origin : null };
}

/** Says why none of a provider's addresses is dialled. */
export function undialableReasonOf(addresses: readonly string[]): string {
  const transportOf = (address: string): string =>
    address.includes('/p2p-circuit')
      ? 'a relay'
      : (/web(?:transport|rtc)/.exec(address) ??
          /quic/.exec(address) ?? ['an unknown transport'])[0];
  const others = [...new Set(addresses.filter((one) => endpointOf(one) === null).map(transportOf))];
  const hasPrivate = addresses.some((one) => endpointOf(one) !== null);
  const only = `it has only ${listOf([...others, ...(hasPrivate ? ['private addresses'] : [])])}`;
  return `${only}; ${hasPrivate ? privateAdvice : 'this node dials TCP, WebSockets and HTTP'}`;
}

export interface AddressPolicy {
  /** Every connection must resolve names with this, which filters the resulting addresses. */
  readonly lookup: LookupFunction;
  /** Whether libp2p may dial this multiaddr. */
  isDialable(address: string): boolean;
  /** The base URL of an HTTP provider that may be dialled, or null. */
  httpUrlOf(address: string): string | null;
}

export function createAddressPolicy(allowsPrivate: boolean): AddressPolicy {
  const isAllowed = (host: string): boolean =>
    allowsPrivate || isIP(host) === 0 || isPublicIp(host);
  function allowedOf(address: string): Endpoint | undefined {
    const endpoint = endpointOf(address);
    return endpoint?.hosts.every(isAllowed) ? endpoint : undefined;
  }
  return {
    lookup: allowsPrivate ? lookup : publicLookup,
    isDialable: (address) => allowedOf(address)?.origin === null,
    httpUrlOf: (address) => allowedOf(address)?.origin ?? null,
  };
}
