/** A node that returns with copies that were replaced while it was away. */
import { expect, test } from 'vitest';
import { waitingPeersOf } from '#replication/leader/surplus.ts';
import type { NodeView } from '#replication/plan/observed.ts';
import { createPlanRound } from '#replication/plan/replication.ts';
import { copy, gigabyte, inputOf, node, pin } from './cluster.ts';

function planWith(back: Partial<NodeView>, reason = 'above-max') {
  const allocation = { peers: ['a', 'b'], version: 7, reliesOn: ['a', 'b'], term: 1, reason };
  const pins = [pin('bafkreione', [], { max: 2, allocation })];
  const holders = ['a', 'b'].map((peer) => node(peer, { bytesStored: 3 * gigabyte, zone: peer }));
  const nodes = [
    ...holders,
    node('back', { bytesStored: 2 * gigabyte, returnedAtIndex: 9, zone: 'b', ...back }),
  ];
  const round = createPlanRound(
    inputOf({ pins, nodes, copiesOf: () => nodes.map(({ peer }) => copy(peer)) }),
  );
  const released = round.page(pins).flatMap(waitingPeersOf);
  return { actions: round.finish().actions, released };
}

test('an emptier node keeps its copy, and the holder in its zone gives up its own', () => {
  expect(planWith({})).toMatchObject({
    actions: [{ type: 'reallocate', move: { from: 'b', to: 'back' }, bytes: 0 }],
    released: [],
  });
});

test('a copy is not released while its node compares its store with the catalog', () => {
  const claim = { type: 'none', cause: 'starting', sinceMs: 0 } as const;
  expect(planWith({ claim }).released).toEqual([]);
});

test.each([
  ['it is fuller than the holders', { bytesStored: 4 * gigabyte }, undefined],
  ['it is draining', { draining: true }, undefined],
  ['it was there when its copy was trimmed', { returnedAtIndex: 6 }, undefined],
  ['its copy was moved away', {}, 'moved'],
])('the copy is released if %s', (_, back, reason) => {
  expect(planWith(back, reason)).toEqual({ actions: [], released: ['back'] });
});
