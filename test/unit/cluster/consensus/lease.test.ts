/** The right to act, asked at single instants of one leader. */
import { describe, expect, test } from 'vitest';
import { formed } from '../../../scenario/cluster.ts';

const roles = { a: 'master', b: 'worker', c: 'worker' } as const;

describe('mayAct', () => {
  test('ends with the lease, by the clock alone', () => {
    const cluster = formed(roles);
    const { core } = cluster.node('a');
    const { leaseMsRemaining } = cluster.status('a');
    const now = cluster.now(cluster.node('a'));
    expect(leaseMsRemaining).toBeGreaterThan(300);
    const at = (ms: number) => core?.mayAct({ ...now, monoMs: now.monoMs + ms });
    expect(at(leaseMsRemaining - 0.01)).toMatchObject({ term: 2 });
    expect(at(leaseMsRemaining)).toBeNull();
  });

  test.each([
    [20, true],
    [-20, true],
    [20.5, false],
    [-3_600_000, false],
    [1500, false],
  ])('a jump of %d ms between wall and monotonic time leaves it: %s', (jump, acts) => {
    const cluster = formed(roles);
    const now = cluster.now(cluster.node('a'));
    const right = cluster.node('a').core?.mayAct({ ...now, skippedMs: now.skippedMs + jump });
    expect(right !== null).toBe(acts);
  });

  test('links slower than the lease end it without a storm of elections, and it is back with them', () => {
    const cluster = formed(roles);
    const { term } = cluster.status('a');
    for (const link of ['a>b', 'b>a', 'a>c', 'c>a', 'b>c', 'c>b']) cluster.slow.set(link, 5000);
    cluster.run(1000);
    for (let i = 0; i < 600; i++) {
      expect(cluster.acting()).toEqual([]);
      cluster.run(100);
    }
    cluster.slow.clear();
    cluster.run(2000, () => cluster.acting().length > 0);
    expect(cluster.acting()).toHaveLength(1);
    expect(cluster.status('a').term - term).toBeLessThanOrEqual(2);
  });

  test('a leader without other voters acts without any acknowledgement', () => {
    const cluster = formed({ a: 'master' });
    cluster.run(60_000);
    expect(cluster.acting()).toEqual(['a']);
  });

  test('never before the longest promise to the old leader has run out', () => {
    const cluster = formed(roles);
    const killedMs = cluster.nowMs;
    cluster.kill('a');
    cluster.run(200, () => cluster.leader() !== null);
    expect(cluster.nowMs - killedMs).toBeLessThan(20);
    cluster.run(2000, () => cluster.acting().length > 0);
    // The last heartbeat was acknowledged at most one heartbeat before the kill.
    expect(cluster.nowMs - killedMs).toBeGreaterThan(555 - 101);
    expect(cluster.nowMs - killedMs).toBeLessThan(560);
  });
});
