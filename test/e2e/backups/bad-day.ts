/** Damage, pruning and lost content, with real agents and the commands that the messages print. */
import { globSync, readdirSync, rmSync, statSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Name, Status } from '#api/client/index.ts';
import { bytesOf } from '../../conformance/content.ts';
import { runsWholeTables } from '../../tables.ts';
import { type Cluster, getJson } from '../cluster.ts';
import { commandsOn, flipByte, type Made, type Tree, writeTree } from '../shared/backup-target.ts';

export function badDaySuite(cluster: Cluster, restoredNode: string): void {
  const node = 'master-1';
  const { run, cli, json, newFolder, beginTarget, startAlone, expectContent } = commandsOn(cluster);
  const { url, data } = cluster.node(node);
  const target = newFolder();
  const from = ['--from', target];
  const docs = Object.fromEntries(
    Array.from({ length: 20 }, (_, at) => [`f${at}`, bytesOf(at, 20_000)]),
  );
  const deadline = { timeout: 60_000, interval: 100 };

  const backUp = () => json<Made & { generation: number }>(node, 'backup', '--to', target);
  const incidents = async () =>
    (await getJson<Status>(`${url}/status`))?.incidents?.map(({ code }) => code);
  /** The words of the last command that a text prints. */
  const adviceIn = (text: string): string[] =>
    /.*(restore --from [^\n]*)/s.exec(text)?.[1]?.split(' ') ?? [];

  function folderWith(tree: Tree): string {
    const folder = newFolder();
    writeTree(folder, tree);
    return folder;
  }

  const put = (on: string, reference: string) =>
    cli(on, 'put', join(folderWith({ file: reference }), 'file'), reference);

  beforeAll(async () => {
    await beginTarget(node, target);
    await cli(node, 'sync', folderWith(docs), 'docs');
  });
  afterAll(() => cli(node, 'name', 'rm', 'docs'));

  test('a site comes back without listings, and with its domain', async () => {
    const site = [
      '--public',
      '--no-listing',
      '--domain',
      'www.example.test',
      '--previous-files',
      '1h',
    ];
    await cli(node, 'sync', folderWith({ film: bytesOf(99, 500_000) }), 'site', ...site);
    const siteNow = () => getJson<Name>(`${url}/v1/names/site`);
    await expect.poll(async () => (await siteNow())?.ipns, deadline).toBeTruthy();
    await backUp();
    await cli(node, 'name', 'rm', 'site', '--delete-key');
    const { out } = await cli(node, 'restore', ...from, '--only', '@site');
    await cli(node, ...(/'bellwether (name set .*)'/.exec(out)?.[1]?.split(' ') ?? []));
    expect(await siteNow()).toMatchObject({
      public: true,
      listing: false,
      domain: 'www.example.test',
      previousFilesMs: 3_600_000,
    });
  });

  test('--keep-for frees the room of a removed name, once that is confirmed', async () => {
    const prune = ['backup', 'prune', ...from, '--keep-for', '1ms'];
    await cli(node, 'name', 'rm', 'site', '--delete-key');
    await backUp();
    expect(await run(node, ...prune)).toMatchObject({
      exit: 4,
      err: expect.stringContaining('@site'),
    });
    await cli(node, ...prune, '--yes');
    expect((await backUp()).generation).toBe(2);
    expect(await json(node, 'backup', 'prune', ...from, '--yes')).toMatchObject({ bytes: 0 });
    await cli(node, ...prune);
    expect(readdirSync(target).sort()).toEqual(['g2', 'key.age']);
  });

  test('a flipped bit is an incident until a run heals it, and costs a restore only its files', async () => {
    const pack = globSync(join(target, 'g2/packs/*')).find((file) => statSync(file).size > 300_000);
    flipByte(String(pack), 200_000);
    const verified = await run(node, 'backup', 'verify', ...from);
    const lostIn = (text: string) =>
      [...text.matchAll(/LOST +@docs\/(\w+)/g)].map(([, path]) => path);
    const lost = lostIn(verified.out);
    expect([verified.exit, lost.length]).toEqual([1, 5]);
    await expect.poll(incidents, deadline).toContain('backup-damaged');

    const restored = await run(restoredNode, 'restore', ...from, '--name', restoredNode);
    expect([restored.exit, lostIn(restored.out)]).toEqual([9, lost]);
    await startAlone(restoredNode);
    const mended = await run(restoredNode, ...adviceIn(restored.out));
    expect([mended.exit, lostIn(mended.out)], mended.err).toEqual([1, lost]);
    await put(restoredNode, '@docs/new');
    const rest = Object.fromEntries(Object.entries(docs).filter(([path]) => !lost.includes(path)));
    await expectContent(restoredNode, '@docs', { ...rest, new: '@docs/new' });
    await cluster.signal(restoredNode, 'SIGKILL');

    expect((await run(node, 'restore', ...from, '--only', '@docs')).err).toContain('is unchanged');
    await backUp();
    await expect.poll(incidents, deadline).not.toContain('backup-damaged');
  });

  test('a snapshot that has vanished is missed in its own target, and in no other', async () => {
    const { snapshot } = await backUp();
    for (const file of globSync(join(target, `g*/snapshots/${snapshot}.*`))) rmSync(file);
    for (const words of ['backup verify', 'backup ls', 'restore --only @docs'])
      expect(await run(node, ...words.split(' '), ...from)).toMatchObject({
        exit: 9,
        err: expect.stringContaining(`lacks snapshot ${snapshot}`),
      });
    await expect.poll(incidents, deadline).toContain('backup-damaged');
    await cli(node, 'backup', '--to', await beginTarget(node));
    await cli(node, 'backup', 'ls', ...from);
    await backUp();
    await expect.poll(incidents, deadline).not.toContain('backup-damaged');
  });

  test('a target whose disk is not mounted is begun anew only on request', async () => {
    const mount = folderWith({ empty: '' });
    const to = ['backup', '--to', join(mount, 'cluster')];
    await beginTarget(node, join(mount, 'cluster'));
    const { snapshot } = await json<Made>(node, ...to);
    rmSync(join(mount, 'cluster'), { recursive: true });
    expect(await run(node, ...to)).toMatchObject({
      exit: 4,
      err: expect.stringContaining('mount its disk'),
    });
    const link = join(folderWith({ empty: '' }), 'link');
    symlinkSync(mount, link);
    expect((await run(node, 'backup', '--to', join(link, 'cluster'))).exit).toBe(4);
    expect(readdirSync(mount)).toEqual(['empty']);
    expect(await cluster.status(node)).toMatchObject({ backup: { snapshot } });
    expect(await json(node, ...to, '--yes')).toMatchObject({ complete: true });
  });

  if (runsWholeTables)
    test('a cluster that has lost its blocks gets the last saved state back', async () => {
      await put(node, '@docs/saved');
      const { snapshot } = await backUp();
      await put(node, '@docs/unsaved');
      await cluster.signal(node, 'SIGTERM');
      for (const store of ['content', 'daemons'])
        rmSync(join(data, store), { recursive: true, force: true });
      await startAlone(node);
      expect((await run(node, 'backup', '--to', target)).exit).toBe(9);
      expect(await run(node, 'backup', 'verify', ...from)).toMatchObject({
        exit: 9,
        err: expect.stringContaining(snapshot),
      });
      const missing = await run(node, 'restore', ...from, '--missing');
      expect(missing.exit, missing.out).toBe(9);
      const file = await run(node, 'restore', ...from, '--only', '@docs/saved');
      expect(adviceIn(file.err), file.err).toEqual(adviceIn(missing.out));
      expect((await cli(node, ...adviceIn(missing.out))).out).toContain('was never saved');
      await expectContent(node, '@docs', { ...docs, saved: '@docs/saved' });
      await put(node, '@docs/again');
      expect((await backUp()).complete).toBe(true);
      await cli(node, 'restore', ...from, '--missing');
    });
}
