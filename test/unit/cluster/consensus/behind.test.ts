/** A voter whose catalog is far behind its log leads only where nobody else can. */
import { expect, test } from 'vitest';
import { unappliedMax } from '#cluster/consensus/leader-fitness.ts';
import { formed } from '../../../scenario/cluster.ts';

const write = (cluster: ReturnType<typeof formed>, count: number): void => {
  for (let done = 0; done < count; done += 1000) {
    for (let i = 0; i < 1000; i++) cluster.propose('a', 'x');
    cluster.run(20);
  }
};

test.each([
  ['another one leads, although its rank is lower', ['b'], 'c'],
  ['the highest rank leads where all are behind', ['b', 'c'], 'b'],
])('%s', (_, behind, next) => {
  const cluster = formed({ a: 'master', b: 'master', c: 'worker' });
  for (const id of behind) cluster.heldCatalogs.add(id);
  write(cluster, unappliedMax / 2 + 1000);
  expect(cluster.status('b').cannotLeadReason).toBe('behind');
  cluster.kill('a');
  expect(cluster.run(5000, () => cluster.leader() !== null)).toBe(true);
  expect(cluster.leader()?.id).toBe(next);
});
