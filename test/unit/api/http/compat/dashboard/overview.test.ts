/** How the backends add up to the overall health. */
import { expect, test } from 'vitest';
import { type Snapshot, tallyOf } from '#api/http/compat/dashboard/overview.ts';

test.each([
  ['running', 'healthy', 0],
  ['stopped', 'unhealthy', 1],
])('a %s backend without a score makes the node %s', (status, health, unhealthy) => {
  const backends = {
    embedded: { status: 'running', health: 'healthy' },
    libp2p: { status, health: 'unknown' },
  } as Snapshot['backends'];
  expect(tallyOf(backends)).toMatchObject({ health, unhealthy, total: 2 });
});
