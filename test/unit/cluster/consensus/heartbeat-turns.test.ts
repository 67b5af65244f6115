/** The voters of a resting cluster take turns at the heartbeats. */
import { expect, test } from 'vitest';
import { defaultTiming } from '#cluster/consensus/timing.ts';
import { type Cluster, formed } from '../../../scenario/cluster.ts';

const three = { a: 'master', b: 'worker', c: 'worker' } as const;
const five = { ...three, d: 'worker', e: 'worker' } as const;
const phasesMs = [0, 50, 100, 150];

function resting(...given: Parameters<typeof formed>): Cluster {
  const cluster = formed(...given);
  cluster.run(11_000);
  return cluster;
}

function heartbeatsInASecond(cluster: Cluster): number {
  let count = 0;
  cluster.onMessage = (_from, _to, { type }) => {
    if (type === 'heartbeat') count += 1;
  };
  cluster.run(1000);
  return count;
}

test.each([
  ['three voters', 10, three, {}],
  ['five voters', 20, five, {}],
  ['two voters', 10, { a: 'master', b: 'worker' }, {}],
  ['two voters and a witness', 20, { ...three, c: 'witness' }, {}],
  ['three voters with a short lease', 20, three, { leaseMs: 300 }],
] as const)('%s rest with %i heartbeats a second', (_, count, roles, timing) => {
  expect(heartbeatsInASecond(resting(roles, { timing }))).toBe(count);
});

test.each([three, five])('every round renews the lease', (roles) => {
  const cluster = resting(roles);
  expect(cluster.run(2000, () => cluster.status('a').leaseMsRemaining < 345)).toBe(false);
});

test('a write ends the turns', () => {
  const cluster = resting(three);
  cluster.propose('a', 'x');
  expect(heartbeatsInASecond(cluster)).toBe(20);
});

test.each(phasesMs)('a voter that falls silent after %i ms costs no lease', (phaseMs) => {
  const cluster = resting(three);
  cluster.run(phaseMs);
  cluster.isolate('b', false);
  expect(cluster.run(2000, () => cluster.status('a').leaseMsRemaining < 245)).toBe(false);
});

test.each(phasesMs)('a leader that falls silent after %i ms is replaced in time', (phaseMs) => {
  for (const roles of [three, five]) {
    const cluster = resting(roles);
    cluster.run(phaseMs);
    cluster.kill('a', false);
    expect(cluster.run(defaultTiming.electionMsMax, () => cluster.acting().length > 0)).toBe(true);
  }
});
