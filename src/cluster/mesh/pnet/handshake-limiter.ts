/**
 * Limits pending inbound handshakes per source address, so that one silent client cannot use up the
 * host's total limit.
 */
import type { MultiaddrConnection } from '@libp2p/interface';

/** Per address; a whole cluster behind one address may start at once. */
const handshakesMax = 128;

/** Ports differ with each connection. */
export const hostOf = ({ remoteAddr }: Pick<MultiaddrConnection, 'remoteAddr'>): string =>
  `${remoteAddr}`.replace(/\/tcp\/\d+.*$/, '');

export interface HandshakeLimiter {
  /** Whether this connection may begin its handshake. */
  admits(connection: MultiaddrConnection): boolean;
  /** The connection has completed its handshake. */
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
