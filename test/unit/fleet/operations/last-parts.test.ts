/** What is left of a damaged pin outlasts a restart of its holder, but not its removal. */
import { expect, test } from 'vitest';
import { verdictOn, verdictOnLeaving } from '#fleet/operations/safe-to-stop.ts';

test('a node with the last parts of a pin may stop, but not leave', async () => {
  const safety = { ask: async () => ({ acting: true, reasons: [], lastParts: 1 }) } as never;
  expect((await verdictOn(safety, 'a')).reasons).toEqual([]);
  expect((await verdictOnLeaving(safety, 'a')).reasons).toMatchObject([{ code: 'pins' }]);
});
