/** The folder target on what disks and shares have: links, folders of their own, and fewer calls. */
import { mkdirSync, readdirSync, renameSync, symlinkSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { openTarget } from '#files/backup/targets/open-target.ts';
import { scratchHome } from '../../../cli/command-line.ts';

async function setUp() {
  const { home } = scratchHome();
  const root = join(home, 'target');
  const target = await openTarget(root, {});
  const put = (path: string) => target.put(path, () => [Buffer.from('abc')]);
  const paths = async () => (await Array.fromAsync(target.list())).map(({ path }) => path).sort();
  await put('g1/packs/a');
  return { root, disk: join(home, 'disk'), target, put, paths };
}

test.each(['g1', 'g1/packs'])(
  '%s may be a link, and is named if its disk is away',
  async (linked) => {
    const { root, disk, target, put, paths } = await setUp();
    renameSync(join(root, linked), disk);
    symlinkSync(disk, join(root, linked));
    await put('g1/packs/b');
    expect(await paths()).toEqual(['g1/packs/a', 'g1/packs/b']);
    for (const path of await paths()) await target.remove(path);
    expect(readdirSync(disk)).toEqual([]);
    renameSync(disk, `${disk}-away`);
    const message = expect.stringContaining(`${linked} is a link to ${disk}`);
    await expect(paths()).rejects.toMatchObject({ code: 'unavailable', message });
  },
);

test('two generations may not share a folder', async () => {
  const { root, paths } = await setUp();
  mkdirSync(join(root, 'g2'));
  symlinkSync('../g1/packs', join(root, 'g2/packs'));
  await expect(paths()).rejects.toThrow('are the same folder');
});

test("other links and a share's own folders are not entered", async () => {
  const { root, put, paths } = await setUp();
  symlinkSync('g1', join(root, 'latest'));
  symlinkSync('nothing', join(root, 'g1/packs/lost'));
  await put('#recycle/g1/packs/old');
  expect(await paths()).toEqual(['g1/packs/a', 'latest']);
});

test("a share that can't sync a folder is written to, but a failing disk is not", async () => {
  const { root, put } = await setUp();
  await using handle = await open(root);
  const { sync } = handle;
  let code = 'EINVAL';
  const spy = vi.spyOn(Object.getPrototypeOf(handle) as typeof handle, 'sync');
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementation(async function (this: typeof handle) {
    if ((await this.stat()).isFile()) return sync.call(this);
    throw Object.assign(new Error(code), { code, syscall: 'fsync' });
  });
  await put('g2/packs/b');
  code = 'EIO';
  await expect(put('g2/packs/c')).rejects.toMatchObject({ code: 'unavailable' });
});

test('the free room is known for a folder that is yet to be made, but not for an absent disk', async () => {
  const { disk, target } = await setUp();
  expect(await target.freeBytes('g2/packs')).toBeGreaterThan(0);
  expect(await (await openTarget(join(disk, 'target'), {})).freeBytes()).toBeNull();
});
