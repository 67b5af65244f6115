import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import type { PinStatus } from '#content/api.ts';
import { createHoldings } from '#replication/holdings.ts';
import { pinStatus } from './fake-engine.ts';

/** The store gives these answers, and fails if it is asked more often. */
function holdingsWith(...answers: PinStatus[][]) {
  let listener = (_status: PinStatus): void => undefined;
  const holdings = createHoldings({
    pinsOf: async () => answers.shift() ?? expect.unreachable(),
    onPinChange: (next) => {
      listener = next;
    },
  });
  return { holdings, report: listener };
}

const a = pinStatus('a', 'pinned');
const b = pinStatus('b', 'pinned');

test('copies that complete during the wait need no second question', async () => {
  const { holdings, report } = holdingsWith([a]);
  const held = holdings(['a', 'b'], 60_000);
  await nextTurn();
  report(pinStatus('other', 'pinned'));
  report(b);
  expect(await held).toEqual([a, b]);
});

test('a copy that is damaged during the wait is not reported as complete', async () => {
  const damaged = pinStatus('a', 'queued');
  const { holdings, report } = holdingsWith([a], [damaged, b]);
  const held = holdings(['a', 'b'], 20);
  await nextTurn();
  report(damaged);
  report(b);
  expect(await held).toEqual([damaged, b]);
});

test("the store's answer overrules an earlier event", async () => {
  const { holdings, report } = holdingsWith([], []);
  const held = holdings(['a'], 20);
  report(a);
  expect(await held).toEqual([]);
});
