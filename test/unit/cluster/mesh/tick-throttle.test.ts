/** Work that came in one mass leaves the event loop to others between its pieces. */
import { expect, test } from 'vitest';
import { createTickThrottle } from '#cluster/mesh/gossip.ts';

test('every piece has a turn of the event loop of its own', async () => {
  let turn = 0;
  let counting = setImmediate(function count() {
    turn += 1;
    counting = setImmediate(count);
  });
  const queue = createTickThrottle();
  const pieces = Array.from({ length: 5 }, async () => {
    await queue.wait();
    return turn;
  });
  expect(queue.waiting).toBe(5);
  const turns = await Promise.all(pieces);
  clearImmediate(counting);
  expect(new Set(turns).size).toBe(5);
  expect(queue.waiting).toBe(0);
});
