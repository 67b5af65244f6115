/** Each fact that speaks against a leader alone gives exactly its code, and makes one resign. */
import { expect, test } from 'vitest';
import type { LocalConditions } from '#cluster/consensus/api.ts';
import { goodConditions } from '#cluster/consensus/state.ts';
import { type Cluster, formed } from '../../../scenario/cluster.ts';

const timing = { holdMs: 1000, takeoverCooldownMs: 1000 };
const tell = (cluster: Cluster, id: string, facts: Partial<LocalConditions>): void =>
  cluster.step(cluster.node(id), { type: 'local', facts: { ...goodConditions, ...facts } });

test.each<[string | null, Partial<LocalConditions>]>([
  [null, { health: 60 }],
  ['unhealthy', { health: 59 }],
  ['draining', { draining: true }],
  ['store-not-writable', { storeWritable: false }],
  ['content-gone', { trouble: 'content-gone' }],
  ['flapping', { trouble: 'flapping' }],
  ['unhealthy', { trouble: 'flapping', health: 59 }],
])('%s', (code, facts) => {
  const cluster = formed({ a: 'master', b: 'worker', c: 'worker' }, { timing });
  tell(cluster, 'b', facts);
  expect(cluster.status('b').cannotLeadReason).toBe(code);
  tell(cluster, 'b', {});
  expect(cluster.status('b').cannotLeadReason).toBeNull();
});

test('a leader whose daemons are down resigns, unless those of all nodes are down', () => {
  const resigned: string[] = [];
  const cluster = formed(
    { a: 'master', b: 'worker', c: 'worker' },
    {
      timing,
      watch: (node, fact) => {
        if (fact.type === 'resigned') resigned.push(`${node.id}: ${fact.reason}`);
      },
    },
  );
  tell(cluster, 'a', { health: 50 });
  cluster.run(4000);
  expect(cluster.leader()?.id).toBe('b');
  for (const id of ['b', 'c']) tell(cluster, id, { health: 50 });
  cluster.run(60_000);
  expect(cluster.leader()?.id).toBe('b');
  expect(cluster.status('b').degraded).toBe('unhealthy');
  expect(resigned).toEqual(['a: unhealthy']);
});

test('a lost leader is replaced as fast as usual when all nodes flap', () => {
  const lostMs = (facts: Partial<LocalConditions>): number => {
    const cluster = formed({ a: 'master', b: 'worker', c: 'worker' }, { timing });
    for (const id of ['a', 'b', 'c']) tell(cluster, id, facts);
    cluster.run(3000);
    expect(cluster.leader()?.id).toBe('a');
    cluster.kill('a');
    const atMs = cluster.nowMs;
    expect(cluster.run(5000, () => cluster.leader() !== null)).toBe(true);
    return cluster.nowMs - atMs;
  };
  expect(lostMs({ trouble: 'flapping' })).toBe(lostMs({}));
  expect(lostMs({ trouble: 'disk-full' })).toBeGreaterThan(1000);
});
