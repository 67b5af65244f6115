/** What `doctor` makes of an agent's pages: each trouble alone is one finding with its remedy. */

import { expect, test } from 'vitest';
import { connect } from '#api/client/connect.ts';
import { AgentError } from '#base/error.ts';
import { checkCluster, findingsOf, type Page } from '#cli/doctor/cluster.ts';

const fine: Page = {
  node: { name: 'm1' },
  mode: 'normal',
  degradedReason: null,
  members: [
    { name: 'm1', state: 'alive', alarms: [] },
    { name: 'w1', state: 'left' },
  ],
  health: { reasons: [] },
};
const last = {
  at: '1970-01-01T00:00:00.000Z',
  address: '/ip4/192.0.2.1/tcp/9',
  host: 'mesh',
  detail: 'why',
};
const lonely = { name: 'm1', unreachable: ['w1'] };

test.each([
  ['nothing', {}, [], 0, []],
  ['degraded', { mode: 'degraded', degradedReason: 'no-quorum' }, [], 0, ['cluster']],
  [
    'health',
    { health: { reasons: [{ component: 'agent', code: 'no-leader', detail: 'd' }] } },
    [],
    0,
    ['agent'],
  ],
  ['failed', { members: [{ name: 'w1', state: 'failed' }] }, [], 0, ['member w1']],
  [
    'identity',
    { members: [{ name: 'w1', state: 'alive', alarms: ['identity-clash'] }] },
    [],
    0,
    ['identity of w1'],
  ],
  [
    'refused',
    { trust: { connectionsRefused: { total: 3, last } } },
    [],
    599_999,
    ['connections refused'],
  ],
  ['refused long ago', { trust: { connectionsRefused: { total: 3, last } } }, [], 600_000, []],
  [
    'a warning',
    { warnings: [{ code: 'only-leader', detail: 'd', remedy: 'r' }] },
    [],
    0,
    ['only-leader'],
  ],
  ['a link', {}, [lonely], 0, ['link m1 to w1']],
])('%s', (_, change, members, wallMs, problems) => {
  const [up, ...rest] = findingsOf({ ...fine, ...change } as Page, members, wallMs);
  expect(up).toMatchObject({ state: 'ok', detail: 'm1 answers' });
  expect(rest.map(({ what }) => what)).toEqual(problems);
  for (const { state, remedy } of rest)
    expect([state, remedy]).toEqual(['problem', expect.any(String)]);
});

test('what ends a degraded mode depends on its reason', () => {
  const remedyOf = (degradedReason: string) =>
    findingsOf({ ...fine, mode: 'degraded', degradedReason }, [], 0)[1]?.remedy;
  expect(remedyOf('no-quorum')).toContain('bring back members');
  // Other members can do nothing about it.
  expect(remedyOf('store-failed')).toContain('free 80 MiB on the disk');
  expect(remedyOf('version')).toContain('newer program');
});

test('an absent agent is no problem, but one that refuses or hangs is', async () => {
  const nobody = connect({ url: 'http://127.0.0.1:1' });
  expect(await checkCluster(nobody)).toMatchObject([{ state: 'missing', what: 'agent' }]);
  const getStatus = () => Promise.reject(new AgentError('unavailable', 'the agent has not joined'));
  expect(await checkCluster({ ...nobody, getStatus })).toMatchObject([
    { state: 'problem', what: 'agent', detail: 'the agent has not joined' },
  ]);
  await nobody.close();
});

test.each([
  ['a LAN', 500, [1, 2], 'ok', null],
  ['one busy end', 500, [400, 2], 'ok', null],
  ['distant sites', 500, [120, 125], 'problem', 'timing.preset to wan'],
  ['distant sites with wan', 1500, [120, 125], 'ok', null],
  ['sites beyond wan', 1500, [300, 300], 'problem', 'raise timing.leaseMs'],
] as const)('round trips between voters: %s', (_, leaseMs, [there, back], state, advice) => {
  const members: Parameters<typeof findingsOf>[1] = [
    { name: 'm1', unreachable: [], voterLinks: { leaseMs, roundTripsMs: { m2: there, m3: 900 } } },
    { name: 'm2', unreachable: [], voterLinks: { leaseMs, roundTripsMs: { m1: back } } },
    { name: 'm3', unreachable: [], stale: true },
  ];
  expect(findingsOf(fine, members, 0).at(-1)).toEqual({
    state,
    what: 'round trips',
    detail: expect.stringContaining(`up to ${Math.min(there, back)} ms between voters (m1 and m2)`),
    remedy: advice && expect.stringContaining(advice),
  });
});
