/** A copy that takes long to read is asked for again before it has been read. */
import { expect, test } from 'vitest';
import type { BlockStore } from '../../../../src/content/embedded/block-store.ts';
import type { PinTable } from '../../../../src/content/embedded/pin-table.ts';
import { createPossession } from '../../../../src/content/embedded/possession.ts';
import type { VerifiedBlocks } from '../../../../src/content/embedded/verified-blocks.ts';
import { nobodysCid } from '../../../conformance/content.ts';

test('whoever asks while a copy is read waits for that reading and starts no other', async () => {
  const reads: ((bytes: Uint8Array) => void)[] = [];
  const possession = createPossession({
    table: { find: (cid) => ({ id: 1, cid, state: 'pinned' }) } as Partial<PinTable> as PinTable,
    store: {} as BlockStore,
    sound: {
      inspect: () => new Promise((resolve) => reads.push(resolve)),
    } as Partial<VerifiedBlocks> as VerifiedBlocks,
    onLost: () => undefined,
  });
  const cid = nobodysCid(1);
  const both = [possession.verify(cid), possession.verify(cid)];
  await new Promise(setImmediate);
  expect(reads).toHaveLength(1);
  reads[0]?.(new Uint8Array(5));
  expect(await Promise.all(both)).toEqual([
    { blocks: 1, bytes: 5 },
    { blocks: 1, bytes: 5 },
  ]);
  void possession.verify(cid);
  expect(reads).toHaveLength(2);
});
