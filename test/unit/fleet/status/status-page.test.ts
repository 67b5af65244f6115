/** The alarms of a member, as every page shows them. */
import { expect, test } from 'vitest';
import type { Certificate } from '#base/wire/cluster/member.ts';
import type { DaemonView } from '#daemons/api.ts';
import { memberRow, publishesContent, type StatusInput } from '#fleet/status/status-page.ts';

test('two machines with one key raise the alarm, whichever of them spoke last', () => {
  let [newest, said]: [string[], boolean] = [[], false];
  const input = {
    directory: { self: 'me', infoOf: () => ({}), configuration: () => ({ members: [] }) },
    healthOf: () => ({
      state: 'alive',
      lastSeenMs: 0,
      recordAgeMs: 0,
      record: { daemons: [], reasons: newest.map((code) => ({ code })) },
    }),
    clashes: { own: () => null, clashes: () => false, isReported: () => said },
    isDraining: () => false,
  } as unknown as StatusInput;
  const alarms = () => memberRow(input, { peerId: 'p', name: 'p' } as Certificate).alarms;
  expect(alarms()).toEqual([]);
  newest = ['identity-clash'];
  expect(alarms()).toEqual(['identity-clash']);
  // The other machine has just started and knows of nothing yet.
  [newest, said] = [['no-leader'], true];
  expect(alarms()).toEqual(['identity-clash']);
});

test.each([
  ['public', 'managed', true],
  ['private', 'managed', false],
  ['public', 'external', false],
])('a %s kubo beside a %s ipfs-cluster publishes content: %s', (network, mode, expected) => {
  const daemons = [
    { type: 'ipfs', mode: 'managed', finding: { facts: { network } } },
    { type: 'ipfs_cluster_follow', mode, finding: null },
  ] as unknown as DaemonView[];
  const publishes = (isLeft: boolean) =>
    publishesContent({ daemons, engine: 'embedded', hasCopiesInKubo: () => isLeft });
  expect(publishes(false)).toBe(expected);
  expect(publishes(true), 'with copies left in kubo').toBe(network === 'public');
});
