/** Which addresses of strangers may be dialled. No connection is made. */
import { expect, test } from 'vitest';
import { createAddressPolicy, undialableReasonOf } from '#content/transfer/network/addresses.ts';

const policy = createAddressPolicy(false);

test.each([
  '/ip4/127.0.0.1',
  '/ip4/0.0.0.0',
  '/ip4/10.1.2.3',
  '/ip4/100.64.0.1',
  '/ip4/169.254.0.1',
  '/ip4/192.168.0.1',
  '/ip6/::1',
  '/ip6/fd00::1',
  '/ip6/::ffff:7f00:1',
  '/ip6/64:ff9b::a00:1',
  '/dns4/127.0.0.1',
  '/dns6/0:0:0:0:0:0:0:1',
])('%s is dialled only if private addresses are allowed', (host) => {
  const open = createAddressPolicy(true);
  expect(policy.isDialable(`${host}/tcp/4001`)).toBe(false);
  expect(policy.httpUrlOf(`${host}/tcp/443/https`)).toBeNull();
  expect(policy.isDialable(`${host}/tcp/443/wss`)).toBe(false);
  expect(open.isDialable(`${host}/tcp/4001`)).toBe(true);
  expect(open.httpUrlOf(`${host}/tcp/443/https`)).toMatch(/^https:/);
});

test.each([
  ['/ip4/1.2.3.4/tcp/4001/p2p/QmPeer', true, null],
  ['/ip6/2a00::1/tcp/8443/tls/http', false, 'https://[2a00::1]:8443'],
  ['/dns/example.org/tcp/443/https', false, 'https://example.org'],
  ['/dns4/2130706433/tcp/80/http', false, null],
  ['/dns4/a@127.0.0.1/tcp/80/http', false, null],
  ['/ip4/1.2.3.4/udp/4001/quic-v1', false, null],
  ['/ip4/1.2.3.4/tcp/4001/p2p/QmRelay/p2p-circuit', false, null],
  ['/dns/example.org/https', false, 'https://example.org'],
  ['/dns4/example.org/tcp/443/wss/p2p/QmPeer', true, null],
  ['/ip4/1.2.3.4/tcp/443/tls/sni/example.org/ws', true, null],
  ['/ip4/1.2.3.4/tcp/443/tls/sni/127.0.0.1/ws', false, null],
  ['/dns4/2130706433/tcp/80/ws', false, null],
  ['/unix/%2Frun%2Fsome.sock', false, null],
])('%s', (address, isDialable, origin) => {
  expect([policy.isDialable(address), policy.httpUrlOf(address)]).toEqual([isDialable, origin]);
});

test('a refusal names the transports, and the setting only where it helps', () => {
  const quic = '/ip4/1.2.3.4/udp/4001/quic-v1';
  expect(undialableReasonOf([quic, `${quic}/p2p/QmRelay/p2p-circuit`])).toBe(
    'it has only quic and a relay; this node dials TCP, WebSockets and HTTP',
  );
  expect(undialableReasonOf([quic, '/ip4/10.1.2.3/tcp/4001'])).toContain('allowPrivateAddresses');
});
