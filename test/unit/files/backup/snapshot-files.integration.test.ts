import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import { readHistory } from '#files/backup/history.ts';
import { listOfCatalog } from '#files/backup/snapshot-files.ts';
import { fakeCluster } from './fake-cluster.ts';

test("two readers at once get the list that is made from a snapshot's catalog", async () => {
  const fake = await fakeCluster();
  const cid = await fake.setName('docs', { report: fake.file(1) });
  await fake.backUp();
  const history = await readHistory(await fake.open(), mkdtempSync(join(fake.scratch, 'work-')));
  const snapshot = present(history.snapshots[0], 'a snapshot');

  const read = () => Array.fromAsync(listOfCatalog(history, snapshot, null));
  const [first, second] = await Promise.all([read(), read()]);
  expect(first).toContainEqual(expect.objectContaining({ name: 'docs', cid }));
  expect(second).toEqual(first);
});
