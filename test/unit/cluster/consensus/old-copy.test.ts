/** A voter that starts from an old copy of its disk. */
import { expect, test } from 'vitest';
import { type Cluster, formed } from '../../../scenario/cluster.ts';

const reports = (cluster: Cluster) =>
  cluster.node('a').facts.filter(({ type }) => type === 'log-went-backwards');

function restart(fromOldCopy: boolean): Cluster {
  const cluster = formed({ a: 'master', b: 'worker', c: 'worker' });
  const copy = structuredClone(cluster.node('c').disk);
  for (const text of ['x', 'y', 'z']) cluster.propose('a', text);
  cluster.run(1000);
  cluster.kill('c');
  if (fromOldCopy) cluster.node('c').disk = copy;
  cluster.start('c');
  cluster.run(3000);
  expect(cluster.status('c').appliedIndex).toBe(cluster.status('a').commitIndex);
  return cluster;
}

test('the leader reports the lost entry once, and the voter catches up', () => {
  const cluster = restart(true);
  const lost = cluster.status('a').commitIndex;
  expect(reports(cluster)).toEqual([{ type: 'log-went-backwards', peer: 'c', lost }]);
});

test('an ordinary restart is not reported', () => {
  expect(reports(restart(false))).toEqual([]);
});
