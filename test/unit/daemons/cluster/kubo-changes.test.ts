import { expect, test } from 'vitest';
import { kuboChangesIn } from '#daemons/cluster/kubo-changes.ts';

test('a pin, an unpin and the new pin of an update are changes', async () => {
  const lines = [
    'INFO\tipfshttp\tIPFS Pin request succeeded: QmOld',
    'INFO\tipfshttp\tIPFS Pin Update request succeeded. QmOld -> QmNew (unpin=false)',
    'INFO\tipfshttp\tIPFS Unpin request succeeded:QmGone',
  ];
  const changes = await kuboChangesIn({ tail: async () => ({ lines }) as never });
  expect([...changes].map(([cid, { isUnpin }]) => [cid, isUnpin])).toEqual([
    ['QmOld', false],
    ['QmNew', false],
    ['QmGone', true],
  ]);
});
