/**
 * Incoming connections that are nobody's yet: a host takes a limited number at once, and whoever
 * connects and says nothing takes places from its own address alone.
 */
import type { MultiaddrConnection } from '@libp2p/interface';

/** Under way from one address; a flock behind one address starts at once. */
const handshakesMax = 128;

/** Ports differ with each connection. */
export const hostOf = ({ remoteAddr }: Pick<MultiaddrConnection, 'remoteAddr'>): string =>
  `${remoteAddr}`.replace(/\/tcp\/\d+.*$/, '');

export interface HandshakeLimiter {
  /** Whether this connection may begin its handshake. */
  admits(connection: MultiaddrConnection): boolean;
  /** It is somebody's. */
  passed(connection: MultiaddrConnection): void;
}

export function createHandshakeLimiter(): HandshakeLimiter {
  const waiting = new Map<string, Set<MultiaddrConnection>>();
  function passed(connection: MultiaddrConnection): void {
    const host = hostOf(connection);
    const here = waiting.get(host);
    here?.delete(connection);
    if (here?.size === 0) waiting.delete(host);
  }
  return {
    admits: (connection) => {
      const host = hostOf(connection);
      const here = waiting.get(host) ?? new Set();
      if (here.size >= handshakesMax) return false;
      waiting.set(host, here.add(connection));
      connection.addEventListener('close', () => passed(connection), { once: true });
      return true;
    },
    passed,
  };
}
