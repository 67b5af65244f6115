/** How old a node's copy is, whatever it hears of a leader. */
import { expect, test } from 'vitest';
import { type Cluster, formed } from '../../../scenario/cluster.ts';

const ageOf = (cluster: Cluster, id: string, later = { monoMs: 0, skippedMs: 0 }) => {
  const node = cluster.node(id);
  const { monoMs, skippedMs } = cluster.now(node);
  const now = { monoMs: monoMs + later.monoMs, skippedMs: skippedMs + later.skippedMs };
  return node.core?.staleMs(now) ?? null;
};

test('a follower whose disk takes nothing any more grows old although it hears the leader', () => {
  const cluster = formed({ a: 'master', b: 'worker', c: 'worker', d: 'leecher' });
  cluster.step(cluster.node('c'), { type: 'store-failed', detail: 'no room' });
  cluster.run(1000);
  // Nothing was written: it is current as of the last round that a majority answered.
  expect(ageOf(cluster, 'c')).toBeLessThan(250);
  cluster.propose('a', 'x');
  cluster.run(20_000);
  expect(cluster.status('c').leader).toBe('a');
  expect(ageOf(cluster, 'c')).toBeGreaterThan(19_000);
  for (const id of ['a', 'b', 'd']) expect(ageOf(cluster, id)).toBeLessThan(2000);
});

test('a leader that was frozen or suspended does not count its replica as fresh', () => {
  const cluster = formed({ a: 'master', b: 'worker', c: 'worker' });
  expect(cluster.leader()?.id).toBe('a');
  expect(ageOf(cluster, 'a')).toBeLessThan(200);
  expect(ageOf(cluster, 'a', { monoMs: 60_000, skippedMs: 0 })).toBeGreaterThan(59_000);
  expect(ageOf(cluster, 'a', { monoMs: 0, skippedMs: 60_000 })).toBeGreaterThan(59_000);
  cluster.isolate('a');
  cluster.run(30_000);
  expect(cluster.status('a').leader).toBeNull();
  expect(ageOf(cluster, 'a')).toBeGreaterThan(29_000);
});

test('the replica of a leader without other voters is never stale', () => {
  const cluster = formed({ a: 'master' });
  expect(ageOf(cluster, 'a', { monoMs: 60_000, skippedMs: 0 })).toBe(0);
});

test('a voter that was started anew and knows no leader makes nobody’s copy look new', () => {
  const cluster = formed({ a: 'master', b: 'worker', c: 'worker', d: 'leecher' });
  for (const here of ['a', 'b']) for (const there of ['c', 'd']) cluster.cut(here, there);
  cluster.run(30_000);
  cluster.kill('c');
  cluster.start('c');
  cluster.run(10_000);
  expect(ageOf(cluster, 'd')).toBeGreaterThan(39_000);
});

test('the time that an answer spends on a slow link counts as staleness', () => {
  const cluster = formed({ a: 'master', b: 'worker', c: 'worker', d: 'leecher' });
  cluster.delaying.set('answers', (_, to, { type }) =>
    to === 'd' && type === 'fetch-reply' ? 5000 : 0,
  );
  // The leader's own heartbeats would tell it sooner.
  cluster.cut('a', 'd');
  cluster.run(30_000);
  const ages: number[] = [];
  for (let i = 0; i < 20; i += 1) {
    cluster.run(500);
    ages.push(ageOf(cluster, 'd') ?? Number.POSITIVE_INFINITY);
  }
  expect(Math.min(...ages)).toBeGreaterThan(4900);
  expect(Math.max(...ages)).toBeLessThan(20_000);
});

test('heartbeats that waited in a stalled connection do not make a replica look new', () => {
  const cluster = formed({ a: 'master', b: 'worker', c: 'worker' });
  cluster.delaying.set('stall', (from, to) => (from === 'a' && to === 'c' ? 5000 : 0));
  cluster.cut('b', 'c');
  cluster.run(6000);
  for (let i = 0; i < 20; i += 1) {
    cluster.run(100);
    expect(ageOf(cluster, 'c')).toBeGreaterThan(5000);
  }
});

test('a follower of a leader without a majority grows old', () => {
  const cluster = formed({ a: 'master', b: 'master', c: 'master', d: 'master', e: 'master' });
  const leader = cluster.leader()?.id ?? '';
  const [follower = '', ...others] = ['a', 'b', 'c', 'd', 'e'].filter((id) => id !== leader);
  for (const other of others) for (const id of [leader, follower]) cluster.cut(id, other);
  cluster.run(350);
  expect(ageOf(cluster, follower)).toBeGreaterThanOrEqual(350);
});
