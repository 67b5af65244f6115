/** A user backs up to a folder, deletes a name, loses the machine, and gets both back. */
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import type { Status } from '#api/client/index.ts';
import { bytesOf } from '../../conformance/content.ts';
import { type Cluster, getJson } from '../cluster.ts';
import { runCommand } from '../command.ts';
import { type S3Target, sendS3 } from '../s3-requests.ts';
import { commandsOn, filesBelow, type Made, writeTree } from '../shared/backup-target.ts';

export function targetSuite(cluster: Cluster, port: number, restoredNode: string): void {
  const { run, cli, json, beginTarget, startAlone, expectContent } = commandsOn(cluster);
  const folder = join(cluster.dir, 'family');
  const target = join(cluster.dir, 'target');
  const first = {
    'photos/beach-2019.jpg': bytesOf(1, 2_500_000),
    'photos/empty': '',
    'letter.txt': 'dear grandmother',
  };
  const second = { ...first, 'letter.txt': 'dear grandfather' };
  let cid = '';
  let made: Made;
  let s3: S3Target;

  beforeAll(async () => {
    await beginTarget('master-1', target);
    writeTree(folder, first);
    await cli('master-1', 'sync', folder, 'family', '--min', '1');
    s3 = {
      url: `http://127.0.0.1:${port}`,
      key: await json('master-1', 'api-token', 'create', '--s3'),
    };
    await sendS3(s3, 'PUT /bucket');
    await sendS3(s3, 'PUT /bucket/key', { body: 'object', headers: { 'x-amz-meta-n': '1' } });
    made = await json<Made>('master-1', 'backup', '--to', target);
  });

  test('a second run sends only what is new, and the cluster shows its age', async () => {
    writeTree(folder, second);
    ({ cid } = await json<{ cid: string }>('master-1', 'sync', folder, 'family'));
    const next = await json<Made>('master-1', 'backup', '--to', target);
    expect([made.complete, next.complete, next.sentBlocks]).toEqual([true, true, 2]);

    const { url } = cluster.node('master-1');
    expect((await getJson<Status>(`${url}/status`))?.backup?.snapshot).toBe(next.snapshot);
    expect(await (await fetch(`${url}/metrics`)).text()).toMatch(/_backup_age_seconds(\{.*\})? \d/);
  });

  test('the target shows no name, path, CID or content, and only to its owner', () => {
    for (const path of filesBelow(target)) {
      const seen = path + readFileSync(join(target, path), 'latin1');
      for (const hidden of ['family', 'beach-2019', cid, 'grandmother'])
        expect(seen).not.toContain(hidden);
      expect(statSync(join(target, path)).mode & 0o077).toBe(0);
    }
  });

  test('a wrong key changes nothing', async () => {
    const wrong = join(cluster.dir, 'wrong.key');
    writeFileSync(wrong, 'another passphrase');
    const before = filesBelow(target);
    const refused = await run('master-1', 'backup', '--to', target, '--key-file', wrong);
    expect(refused).toMatchObject({ exit: 6, err: expect.stringContaining('does not open') });
    expect(filesBelow(target)).toEqual(before);
  });

  test('a removed pin comes back by its name, unless several pins had that name', async () => {
    const add = (text: string) => {
      writeTree(cluster.dir, { 'note.txt': text });
      return json<{ cid: string }>('master-1', 'add', join(cluster.dir, 'note.txt'), '--min', '1');
    };
    const restore = ['restore', '--from', target, '--only', 'note.txt'];
    const one = await add('the first note');
    await cli('master-1', 'backup', '--to', target);
    await cli('master-1', 'pin', 'rm', 'note.txt');
    await cli('master-1', 'gc');
    await cli('master-1', 'backup', '--to', target);
    expect((await cli('master-1', ...restore)).out).toContain(`is pinned as ${one.cid}`);
    expect((await cli('master-1', 'cat', one.cid)).out).toBe('the first note');

    const other = await add('the second note');
    await cli('master-1', 'backup', '--to', target);
    const refused = await run('master-1', ...restore);
    expect(refused.exit).toBe(2);
    for (const { cid } of [one, other]) expect(refused.err).toContain(cid);
  });

  test('a file of a removed pin comes back by the name of that pin', async () => {
    writeTree(cluster.dir, { 'album/sub/b.jpg': 'a picture' });
    await cli('master-1', 'add', join(cluster.dir, 'album'), '--min', '1');
    await cli('master-1', 'backup', '--to', target);
    await cli('master-1', 'pin', 'rm', 'album');
    await cli('master-1', 'gc');
    await cli('master-1', 'restore', '--from', target, '--only', 'album/sub/b.jpg');
    expect((await cli('master-1', 'cat', 'b.jpg')).out).toBe('a picture');
    const { out } = await cli('master-1', 'restore', '--from', target, '--only', 'album');
    expect(out).toContain('is not marked public');
  });

  test('an unchanged file names the snapshot in which it differed, if there is one', async () => {
    const restore = async (path: string) =>
      (await cli('master-1', 'restore', '--from', target, '--only', `@family/${path}`)).out;
    expect(await restore('letter.txt')).toContain(`--snapshot ${made.snapshot} restores that`);
    expect(await restore('photos')).not.toContain('--snapshot');
  });

  test('a deleted name comes back, and so does an older file of it', async () => {
    await cli('master-1', 'name', 'rm', 'family');
    await cli('master-1', 'gc');
    const bare = await run('master-1', 'restore', '--from', target, '--only', 'family');
    expect(bare.err).toContain('such as @family, or the CID of a pin');
    const { out } = await cli('master-1', 'restore', '--from', target, '--only', '@family');
    expect(out).toContain('is back');
    const again = await cli('master-1', 'restore', '--from', target, '--only', '@family');
    expect(again.out).toContain(`--snapshot ${made.snapshot} restores that`);
    const older = ['--only', '@family/letter.txt', '--snapshot', made.snapshot];
    await cli('master-1', 'restore', '--from', target, ...older);
    await expectContent('master-1', '@family', first);
  });

  test('the target alone makes a new cluster, which must back up elsewhere', async () => {
    await cluster.signal('master-1', 'SIGKILL');
    await cli(restoredNode, 'restore', '--from', target, '--name', restoredNode);
    await startAlone(restoredNode);
    await expectContent(restoredNode, '@family', second);
    expect((await sendS3(s3, 'GET /bucket/key')).status).toBe(403);
    const resume = ['suspended', '--resume-all', '--data', cluster.node(restoredNode).data];
    expect((await runCommand(cluster.program, resume)).exit).toBe(0);
    const object = { text: 'object', headers: { 'x-amz-meta-n': '1' } };
    expect(await sendS3(s3, 'GET /bucket/key')).toMatchObject(object);
    const refused = await run(restoredNode, 'backup', '--to', target);
    const advice = /of the cluster.*also a restored one, its own folder/s;
    expect(refused).toMatchObject({ exit: 6, err: expect.stringMatching(advice) });
  });
}
