/** Which address of a peer is dialled first. */
import { isIP } from 'node:net';
import { multiaddr } from '@multiformats/multiaddr';
import { expect, test } from 'vitest';
import { addressSorter } from '#cluster/mesh/pnet/dial-options.ts';
import { onCards } from '../network.ts';

/** The order in which a machine with these cards dials a peer that names these addresses. */
function sortedFrom(cards: Readonly<Record<string, readonly string[]>>, hosts: readonly string[]) {
  const mocked = onCards(cards);
  try {
    const addresses = hosts.map((host) => ({
      multiaddr: multiaddr(
        `/${host === 'localhost' ? 'dns4' : `ip${isIP(host)}`}/${host}/tcp/4101`,
      ),
      isCertified: false,
    }));
    return addresses.sort(addressSorter).map(({ multiaddr: at }) => `${at}`.split('/')[2]);
  } finally {
    mocked.mockRestore();
  }
}

test.each([
  [
    'the own network first, then public addresses, then networks of others, loopback last',
    { eth0: ['192.168.1.5/24'] },
    ['127.0.0.1', 'localhost', '10.0.0.1', '5.9.0.1', 'fd00::1', '192.168.1.4'],
    ['192.168.1.4', '5.9.0.1', '10.0.0.1', 'fd00::1', '127.0.0.1', 'localhost'],
  ],
  [
    'the bridges of containers, which both machines have, are no common network',
    { docker0: ['172.17.0.1/16'], 'br-0123456789ab': ['172.18.0.1/16'], 'br-lan': ['10.0.0.2/24'] },
    ['172.17.0.1', '172.18.0.1', '172.19.0.1', '5.9.0.1', '10.0.0.1'],
    ['10.0.0.1', '5.9.0.1', '172.17.0.1', '172.18.0.1', '172.19.0.1'],
  ],
  [
    'a card that names no network, as in a VPN or a cloud, has one all the same',
    { tailscale0: ['100.101.102.103/32'] },
    ['172.17.0.1', '5.9.0.1', '100.65.3.4'],
    ['100.65.3.4', '5.9.0.1', '172.17.0.1'],
  ],
])('%s', async (_, cards, hosts, sorted) => {
  expect(sortedFrom(cards, hosts)).toEqual(sorted);
});
