/**
 * The scope that each route requires. A route that needs the token requires `admin` unless it is
 * listed here, so a new route is closed to narrower tokens until someone opens it.
 */
import type { Scope } from '#base/wire/trust/api-token.ts';
import type { Route } from './route.ts';

/** Content, pins, names, shares, locks and the shared index. */
const content =
  /^\/(v1\/(content|pins|names|public|shares|locks|index|indexing|kubo\/pins)|pinning\/pins)(\/|$)/;
/** The holder of this key controls the IPNS name for good. */
const nameKey = '/v1/names/{name}/key';
/** Listings of keys and join tokens. They hold no secret, but only operators need them. */
const keys = /^\/v1\/(tokens|authority|network-keys)(\/|$)/;

export function scopeOf({ method, url, access }: Pick<Route, 'method' | 'url' | 'access'>): Scope {
  if (access === 'read') return keys.test(url) ? 'admin' : 'read';
  if (method === 'GET' && url.startsWith('/pinning/')) return 'read';
  return content.test(url) && url !== nameKey ? 'write' : 'admin';
}
