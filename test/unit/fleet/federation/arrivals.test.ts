/** When a new pin is held back from ipfs-cluster. The nodes a and b have peers. */
import { expect, test } from 'vitest';
import { createArrivals } from '#fleet/federation/arrivals.ts';
import type { PinReport } from '#replication/pin-reports.ts';

const kind = 'ipfs_cluster_service' as const;
const record = {
  secret: 's',
  peers: ['a', 'b'].map((node) => ({ node, kind, peerId: `peer-${node}`, addresses: [] })),
};

test.each([
  [{ bare: 'pinned', a: 'fetching' }, true],
  [{ bare: 'pinned', a: null }, true],
  [{ a: 'failed', b: 'queued' }, true],
  [{ a: 'pinned', b: 'fetching' }, false],
  [{ a: 'unavailable', b: 'failed' }, false],
  [{ bare: 'fetching' }, false],
])('with the copies %j, waiting is %s', async (states, waits) => {
  const copies = Object.entries(states).map(([peerId, state]) => ({
    peerId,
    status: state && { state },
  }));
  const arrivals = createArrivals({
    copiesOf: async () => copies as unknown as PinReport['copies'],
  });
  expect(await arrivals.isAwaited('cid', record)).toBe(waits);
  expect(arrivals.take(() => false)).toEqual([]);
  expect(arrivals.take(() => true)).toEqual(waits ? ['cid'] : []);
  expect(arrivals.take(() => true)).toEqual([]);
});

test('a pin whose copies are unknown does not wait', async () => {
  const arrivals = createArrivals({ copiesOf: () => Promise.reject(new Error('no pin')) });
  expect(await arrivals.isAwaited('cid', record)).toBe(false);
});
