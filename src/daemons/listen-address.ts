/** Interprets the listen addresses (multiaddrs) in a daemon's own configuration. */

/** Configurations hold one address, a list, or nothing. */
export const addressList = (value: unknown): string[] =>
  [value].flat().filter((one): one is string => typeof one === 'string' && one !== '');

/** `/ip4/127.0.0.1/tcp/5001` as a URL. A wildcard address is reached on loopback. */
export function urlOf(multiaddr: string): string | null {
  const match = /^\/(ip4|ip6|dns4?|dns6)\/([^/]+)\/tcp\/([1-9]\d*)/.exec(multiaddr.trim());
  if (match === null) return null;
  const [, kind = '', host = '', port = ''] = match;
  const everywhere = host === '0.0.0.0' ? '127.0.0.1' : host === '::' ? '::1' : host;
  return `http://${kind === 'ip6' ? `[${everywhere}]` : everywhere}:${port}`;
}

/** The URL of the first TCP address with a fixed port, or null. */
export const firstUrl = (value: unknown): string | null =>
  addressList(value).flatMap((address) => urlOf(address) ?? [])[0] ?? null;

export function firstPort(value: unknown): number | null {
  const url = firstUrl(value);
  return url === null ? null : Number(url.slice(url.lastIndexOf(':') + 1));
}

const socketScheme = 'unix:';

/** The URL that stands for an HTTP API on the first Unix socket among these addresses, or null. */
export function firstSocketUrl(value: unknown): string | null {
  const address = addressList(value).find((one) => one.startsWith('/unix/'));
  return address === undefined ? null : socketScheme + address.slice('/unix'.length);
}

/** The socket's path in such a URL; null for any other URL. */
export const socketOf = (url: string): string | null =>
  url.startsWith(socketScheme) ? url.slice(socketScheme.length) : null;

/** The base of the requests to an API. A socket is on this machine. */
export const httpBaseOf = (url: string): string =>
  socketOf(url) === null ? url : 'http://localhost';
