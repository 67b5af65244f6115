/** Failure detection by nodes that are short of CPU, and of such nodes. */
import { describe, expect, test } from 'vitest';
import { sampleOf } from '../tables.ts';
import { createVirtualCluster, type VirtualCluster } from './virtual-cluster.ts';

const seeds = sampleOf([1, 2, 3, 4, 5, 6], (seed) => seed === 1);
const namesOf = (count: number): string[] => Array.from({ length: count }, (_, i) => `n${i}`);
const count = 40;

function crowd(seed: number): VirtualCluster {
  const linked = (a: number, b: number): boolean => [1, 4, 11, 29, 36, 39].includes(b - a);
  const cluster = createVirtualCluster({ seed, count, linked, repeatMs: 80_000 });
  cluster.runUntil(5000);
  return cluster;
}

const failuresOf = ({ changes }: VirtualCluster) => changes.filter(({ to }) => to === 'failed');

describe.each(seeds)('seed %i', (seed) => {
  test.each([200, 400])('a crowd whose turns take %i ms fails only a dead member', (turnMs) => {
    const cluster = crowd(seed);
    for (const name of namesOf(count).slice(7)) cluster.starve(name, turnMs);
    cluster.kill('n0');
    cluster.runUntil(60_000);
    expect(failuresOf(cluster).filter(({ peer }) => peer !== 'n0')).toHaveLength(0);
    expect(failuresOf(cluster)).toHaveLength(count - 1);
  });

  test('nodes that are all short of CPU suspect nobody', () => {
    const cluster = createVirtualCluster({ seed, count: 5 });
    cluster.runUntil(5000);
    for (const name of namesOf(5)) cluster.starve(name, 250);
    cluster.runUntil(65_000);
    expect(cluster.changes.filter(({ to, atMs }) => to !== 'alive' && atMs > 10_000)).toEqual([]);
  });

  test.each(['kill', 'cut'] as const)('a node that stays busy notices a %s alone', (fault) => {
    const cluster = createVirtualCluster({ seed, count: 2 });
    cluster.starve('n0', 400);
    cluster.runUntil(20_000);
    cluster[fault]('n1');
    cluster.runUntil(80_000);
    expect(cluster.stateOf('n0', 'n1')).toBe('failed');
  });

  test.each([
    ['kill', 2500],
    ['cut', 6000],
  ] as const)('a healthy crowd notices a %s within %i ms', (fault, withinMs) => {
    const cluster = crowd(seed);
    cluster[fault]('n3');
    cluster.runUntil(5000 + withinMs);
    expect(failuresOf(cluster).filter(({ peer }) => peer === 'n3')).toHaveLength(count - 1);
  });
});
