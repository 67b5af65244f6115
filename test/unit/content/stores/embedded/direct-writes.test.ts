/** Block files that are written past the page cache. */
import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { createSemaphore } from '#base/system/semaphore.ts';
import { blockFileOf, createBlockFiles } from '#content/stores/embedded/block-files.ts';

const disk = vi.hoisted(() => ({ fails: null as string | null, directOpens: 0 }));

vi.mock('node:fs', async (original) => {
  const real = await original<typeof fs>();
  const openSync: typeof real.openSync = (path, flags, mode) => {
    if (typeof flags !== 'number') return real.openSync(path, flags, mode);
    disk.directOpens += 1;
    if (disk.fails === null) return real.openSync(path, flags, mode);
    real.writeFileSync(path, '');
    throw Object.assign(new Error(disk.fails), { code: disk.fails });
  };
  return { ...real, openSync, constants: { O_DIRECT: 0, ...(real.constants as object) } };
});

const mebibyte = 2 ** 20;
let dir: string;

beforeEach(() => {
  dir = fs.mkdtempSync(join(tmpdir(), 'bellwether-direct-'));
  disk.fails = null;
  disk.directOpens = 0;
});
afterEach(() => fs.rmSync(dir, { recursive: true }));

const openFiles = () => createBlockFiles({ lanes: createSemaphore(3) }, { dir });

async function expectStored(files: ReturnType<typeof openFiles>, sizes: number[]) {
  const blocks = sizes.map((size, i) => ({ key: `KEY${size}N${i}`, bytes: randomBytes(size) }));
  await Promise.all(blocks.map(({ key, bytes }) => files.write(key, bytes)));
  for (const { key, bytes } of blocks)
    expect(fs.readFileSync(blockFileOf(dir, key)).equals(bytes), key).toBe(true);
  expect(fs.readdirSync(join(dir, 'blocks/tmp'))).toEqual([]);
}

test('blocks of any size are stored whole, also when they share buffers', async () => {
  const sizes = [mebibyte, mebibyte / 4, mebibyte + 14, 4096, 2 * mebibyte, 0];
  await expectStored(openFiles(), [...sizes, ...sizes]);
});

test('a file system without direct writes is asked once', async () => {
  disk.fails = 'EINVAL';
  const files = openFiles();
  await expectStored(files, [mebibyte]);
  await expectStored(files, [mebibyte / 2]);
  expect(disk.directOpens).toBe(1);
});

test('a full disk fails the write and leaves no file', async () => {
  disk.fails = 'ENOSPC';
  await expect(openFiles().write('KEY', randomBytes(mebibyte))).rejects.toThrow('ENOSPC');
  expect(fs.readdirSync(join(dir, 'blocks/tmp'))).toEqual([]);
});
