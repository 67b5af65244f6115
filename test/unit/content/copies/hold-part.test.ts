import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { openStorage } from '#content/copies/content-storage.ts';
import { createCollector } from '#content/copies/gc.ts';
import { blockKey } from '#content/ipld/cid-text.ts';
import { folderBlock, rawBlock } from '../dag-blocks.ts';

test('a collection keeps all blocks of spared DAGs that were never complete pins', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-spared-'));
  const storage = openStorage({}, { dir, reserveBytes: 0 });
  const { db, store } = storage;
  onTestFinished(() => {
    db.close();
    rmSync(dir, { recursive: true });
  });
  const leaf = rawBlock('shared');
  const shared = folderBlock({ leaf });
  const own = ['a', 'b', 'c'].map(rawBlock);
  const roots = own.map((file) => folderBlock({ file, shared }));
  const kept = [leaf, shared, ...own, ...roots];
  for (const { cid, bytes } of [...kept, rawBlock('garbage')])
    await store.put(-1, blockKey(cid), bytes);
  await store.flush(-1);
  store.endGcLease(-1);

  const collector = createCollector({ ...storage, newGcLease: () => -2 });
  expect(await collector.collect(roots.map(({ cid }) => `${cid}`))).toMatchObject({ blocks: 1 });
  expect(kept.filter(({ cid }) => !store.has(blockKey(cid)))).toEqual([]);
});
