/** What a trace reads again. */
import { expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import { traceDag } from '#content/copies/dag-trace.ts';
import { folderBlock, rawBlock } from '../dag-blocks.ts';
import { keyOf, openMemoryStorage } from '../memory-storage.ts';

const leaf = rawBlock('leaf');
const inner = folderBlock({ leaf });
const root = folderBlock({ inner });

test('everything below a skipped node is hashed, if that node is no longer whole', async () => {
  const storage = openMemoryStorage();
  const { litter, links, disk } = storage;
  await litter([root, inner, leaf]);
  disk.set(keyOf(leaf), rawBlock('rot!').bytes);
  const skipped = new Set([present(links.find(root.cid, keyOf(root)), 'the root').id]);
  // A walk has hashed every leaf that it did not skip.
  expect((await traceDag(storage, root.cid, { gcLease: -2 })).nodes).toHaveLength(3);
  await expect(traceDag(storage, root.cid, { gcLease: -3, skipped })).rejects.toMatchObject({
    code: 'not-found',
    message: expect.stringContaining(`${leaf.cid}`),
  });
});
