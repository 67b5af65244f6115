import { expect, test } from 'vitest';
import { listenAddresses, tcpAddress } from '#base/tcp-address.ts';

test.each([
  ['0.0.0.0', '/ip4/0.0.0.0/tcp/9096'],
  ['::', '/ip6/::/tcp/9096'],
  ['[fd00::1]', '/ip6/fd00::1/tcp/9096'],
  ['host.example', '/dns/host.example/tcp/9096'],
])('%s is told as %s', (host, address) => {
  expect(tcpAddress(host, 9096)).toBe(address);
});

test('only the wildcard of IPv6 stands for both families', () => {
  expect(listenAddresses('::', 1)).toEqual(['/ip4/0.0.0.0/tcp/1', '/ip6/::/tcp/1']);
  expect(listenAddresses('0.0.0.0', 1)).toEqual(['/ip4/0.0.0.0/tcp/1']);
});
