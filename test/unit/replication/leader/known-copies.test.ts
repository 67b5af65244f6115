/** For which holders an answer about copies waits. */
import { expect, test } from 'vitest';
import { pinStatus } from '../fake-engine.ts';
import { pinRecord } from '../pin-catalog.ts';
import { startLeader } from './test-leader.ts';

test.each([
  { asker: 'a write', awaited: false, second: 'pinned', waits: false },
  { asker: 'a write', awaited: false, second: 'fetching', waits: true },
  { asker: 'a listing', awaited: undefined, second: 'pinned', waits: true },
] as const)('$asker waits for a third holder if the second copy is $second: $waits', (given) => {
  const leader = startLeader([pinRecord('x', ['a', 'b', 'c'], { min: 2, max: 3 })]);
  leader.settle();
  leader.node('a').holdings = [pinStatus('x')];
  leader.node('b').holdings = [pinStatus('x', given.second)];
  let asked = 0;
  leader.hold('holdings', () => ++asked === 3);
  const answer = leader.ask('copies', { cids: ['x'], awaited: given.awaited });
  expect(answer() === undefined).toBe(given.waits);
  leader.release();
  expect(answer()?.pins).toHaveLength(1);
});
