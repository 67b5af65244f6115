import { expect, test } from 'vitest';
import { nodeViews } from '#replication/leader/node-views.ts';
import { createObserved } from '#replication/leader/observed.ts';
import { certificateOf } from '../../../scenario/cluster.ts';

const hourMs = 3_600_000;

test.each([
  [30_000, 'failed', 30_000],
  [120_000, 'failed', hourMs],
  [120_000, 'alive', 120_000],
] as const)(
  'a leader of %i ms takes a member that all call %s as gone for %i ms',
  (leadMs, state, goneForMs) => {
    const [view] = nodeViews({
      members: () => [certificateOf('w1', 'worker')],
      observed: createObserved(),
      tags: {},
      nowMs: 10 * hourMs,
      leadsSinceMs: 10 * hourMs - leadMs,
      healthOf: () => ({ health: 'unknown', flapsForMs: 0, state, lastSeenMs: hourMs }),
      isDraining: () => false,
      rebalances: () => true,
    });
    expect(view?.goneForMs).toBe(goneForMs);
  },
);

test('a newcomer that has yet to report does not count as lost under an old leader', () => {
  const member = certificateOf('w1', 'worker');
  const [view] = nodeViews({
    members: () => [member],
    observed: createObserved(),
    tags: {},
    nowMs: hourMs + 500,
    leadsSinceMs: 0,
    metMs: new Map([[member.peerId, hourMs]]),
    healthOf: () => ({ health: 'unknown', flapsForMs: 0, state: 'alive', lastSeenMs: 0 }),
    isDraining: () => false,
    rebalances: () => true,
  });
  expect(view?.claim).toMatchObject({ cause: 'not-reported', sinceMs: hourMs });
});
