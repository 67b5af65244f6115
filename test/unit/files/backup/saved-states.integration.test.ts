import { globSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import { readHistory } from '#files/backup/history.ts';
import { cidsOfPinName, rangeOfAll } from '#files/backup/saved-states.ts';
import { withContents } from '#files/backup/stored-dags.ts';
import { withWorkspace } from '#files/backup/workspace.ts';
import { pin } from '../../cluster/catalog/log-writer.ts';
import { type Fake, fakeCluster } from './fake-cluster.ts';

const lookUp = (fake: Fake, name: string) =>
  withWorkspace(null, async (workspace) => {
    const history = await readHistory(await fake.open(), workspace.folder);
    const scope = present(rangeOfAll(history), 'a snapshot');
    return withContents(history, workspace, (contents) => cidsOfPinName(contents, scope, name));
  });

test('an older pin of a name does not stand in when the newest list and catalog are lost', async () => {
  const fake = await fakeCluster();
  const parts = () => globSync(join(fake.folder, 'g*/snapshots/*.{list,backup,spare}.age'));
  const [older, newer] = [fake.file(1), fake.file(2)];
  fake.bench.run({ ...pin(older), name: 'note.txt' });
  await fake.backUp();
  const ofOlder = parts();
  fake.unpin(older);
  fake.bench.run({ ...pin(newer), name: 'note.txt' });
  await fake.backUp();
  expect(await lookUp(fake, 'note.txt')).toEqual([newer]);

  for (const path of parts()) if (!ofOlder.includes(path)) rmSync(path);
  await expect(lookUp(fake, 'note.txt')).rejects.toMatchObject({ code: 'damaged' });
});

test('the versions of a name are not taken for a pin that was called the same', async () => {
  const fake = await fakeCluster();
  const added = fake.file(1);
  fake.bench.run({ ...pin(added), name: 'notes' });
  await fake.backUp();
  fake.unpin(added);
  const earlier = await fake.setName('notes', { a: fake.file(2) });
  const current = await fake.setName('notes', { a: fake.file(3) }, [earlier]);
  for (const cid of [earlier, current]) {
    fake.unpin(cid);
    fake.bench.run({ ...pin(cid), name: 'notes' });
  }
  await fake.backUp();
  expect(await lookUp(fake, 'notes')).toEqual([added]);
});

test('a malformed --only is refused before the target is opened', async () => {
  const withoutBackup = await fakeCluster();
  const refused = await withoutBackup.cli('restore', '--only', '@a/../x');
  expect(refused).toMatchObject({ code: 2, err: expect.stringContaining("without '..'") });
});
