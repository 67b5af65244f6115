import { expect, test } from 'vitest';
import { addressesForOthers, byUseToOthers } from '#base/network-cards.ts';

const card = (address: string, internal = false) => ({ address, internal });
const cards = {
  lo: [card('127.0.0.1', true), card('::1', true)],
  eth0: [card('10.0.0.5'), card('fe80::5'), card('2001:db8::5')],
  docker0: [card('172.17.0.1')],
};

test.each([
  ['/ip4/127.0.0.1/tcp/4101', false],
  ['/ip4/127.0.0.9/tcp/4101', false],
  ['/ip6/::1/tcp/4101', false],
  ['/dns4/localhost/tcp/4101', false],
  ['/ip4/172.17.0.1/tcp/4101', false],
  ['/ip6/fe80::5/tcp/4101', false],
  ['/ip4/10.0.0.5/tcp/4101', true],
  ['/ip6/2001:db8::5/tcp/4101', true],
  // Of another machine, or announced.
  ['/ip4/10.0.0.6/tcp/4101', true],
  ['/dns4/agent.example/tcp/4101', true],
])('%s leads to its node from another machine: %s', (address, leads) => {
  expect(addressesForOthers([address], cards)).toEqual(leads ? [address] : []);
});

test('the address of a VPN precedes those of bridges that were made before it', () => {
  const machine = {
    lo: [{ address: '127.0.0.1', internal: true }],
    docker0: [{ address: '172.17.0.1', internal: false }],
    wg0: [{ address: '10.8.0.2', internal: false }],
  };
  const listed = ['127.0.0.1', '172.17.0.1', '10.8.0.2'].map((ip) => `/ip4/${ip}/tcp/4101`);
  expect(byUseToOthers(listed, machine)).toEqual(listed.toReversed());
});
