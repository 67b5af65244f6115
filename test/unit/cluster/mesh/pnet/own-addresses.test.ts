import { expect, test } from 'vitest';
import { ownAddresses } from '#cluster/mesh/host.ts';

test('the last addresses are kept while no file descriptor is free', () => {
  let isFree = true;
  const addressManager = {
    getAddressesWithMetadata: () => {
      if (!isFree) throw new Error('uv_interface_addresses: too many open files');
      return [{ multiaddr: '/ip4/10.0.0.1/tcp/4101' }];
    },
  };
  const components = { addressManager, peerId: 'p' } as unknown as Parameters<
    typeof ownAddresses
  >[0];
  const own = ownAddresses(components);
  const before = own.list();
  isFree = false;
  expect([before, own.list()]).toEqual([
    ['/ip4/10.0.0.1/tcp/4101/p2p/p'],
    ['/ip4/10.0.0.1/tcp/4101/p2p/p'],
  ]);
});
