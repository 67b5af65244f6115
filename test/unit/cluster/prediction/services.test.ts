/** Which daemons of a health record serve the fleet. */
import { expect, test } from 'vitest';
import { type ServiceEvidence, servicesOf } from '#cluster/prediction/services.ts';

function statesOf(
  type: string,
  state: string,
  chain?: string,
  { isCurrent = true, mode = 'managed', code = 'disk-low' } = {},
) {
  const record = {
    daemons: [{ type, mode, state }],
    reasons: [{ code }],
    chain: chain && { state: chain, genesis: 'g' },
  } as ServiceEvidence['record'];
  return servicesOf({ peer: 'a', isCurrent, record }).map((service) => service.state);
}

test.each<[Parameters<typeof statesOf>, string[]]>([
  [['lotus', 'running', 'synced'], ['serves']],
  [['lotus', 'running', 'behind'], ['returns']],
  [['lotus', 'running'], ['returns']],
  [['lotus', 'running', 'forked'], ['down']],
  [['lotus', 'starting'], ['returns']],
  [['lotus', 'stopped'], ['down']],
  [['lotus', 'running', 'synced', { isCurrent: false }], ['down']],
  [['lotus', 'starting', undefined, { isCurrent: false }], ['down']],
  [['lotus', 'stopped', undefined, { mode: 'off' }], []],
  [['ipfs_cluster_service', 'running'], ['serves']],
  [['ipfs_cluster_service', 'running', undefined, { code: 'disk-stalled' }], ['down']],
  [['ipfs', 'running'], []],
])('%j gives %j', (daemon, expected) => {
  expect(statesOf(...daemon)).toEqual(expected);
});

test("only Lotus belongs to the network of the member's chain", () => {
  const record = {
    daemons: ['ipfs_cluster_service', 'lotus'].map((type) => ({ type, mode: 'managed' })),
    reasons: [],
    chain: { state: 'synced', genesis: 'mainnet' },
  } as unknown as ServiceEvidence['record'];
  expect(servicesOf({ peer: 'a', isCurrent: true, record })).toMatchObject([
    { type: 'ipfs_cluster_service', network: null },
    { type: 'lotus', network: 'mainnet' },
  ]);
});
