/** Connections that say nothing take places from their own address alone. */
import type { MultiaddrConnection } from '@libp2p/interface';
import { multiaddr } from '@multiformats/multiaddr';
import { expect, test } from 'vitest';
import { createHandshakeLimiter } from '#cluster/mesh/pnet/handshake-limiter.ts';

let port = 1000;
function from(host: string): MultiaddrConnection {
  port += 1;
  const remoteAddr = multiaddr(`/ip4/${host}/tcp/${port}`);
  return Object.assign(new EventTarget(), { remoteAddr }) as unknown as MultiaddrConnection;
}

test('silent connections from one address keep no other address out', () => {
  const handshakes = createHandshakeLimiter();
  const silent = Array.from({ length: 500 }, () => from('10.0.0.1'));
  const waiting = silent.filter(handshakes.admits);
  expect(waiting).toHaveLength(128);
  expect(handshakes.admits(from('10.0.0.2'))).toBe(true);
  const [first, second] = waiting;
  first?.dispatchEvent(new Event('close'));
  if (second !== undefined) handshakes.passed(second);
  expect([1, 2, 3].map(() => handshakes.admits(from('10.0.0.1')))).toEqual([true, true, false]);
});
