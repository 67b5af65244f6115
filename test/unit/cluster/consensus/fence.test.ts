/** Whose orders a node goes on to execute after it was given one that no leader gave. */
import { expect, test } from 'vitest';
import { formed } from '../../../scenario/cluster.ts';

test.each([1, 1000, 2 ** 52])(
  'an order of a term to come (+%i) does not raise the fence',
  (ahead) => {
    const cluster = formed({ a: 'master', b: 'worker' });
    const { term } = cluster.status('a');
    const node = cluster.node('b');
    const isExecuted = (given: number): boolean | undefined => {
      cluster.step(node, { type: 'order', ref: given, epoch: node.epoch, term: given });
      cluster.run(5);
      return node.orders.get(given)?.execute;
    };
    expect(isExecuted(term + ahead)).toBe(false);
    expect(isExecuted(term)).toBe(true);
  },
);
