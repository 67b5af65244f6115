/** What reaches the disk, in which order: a power cut may come after any of these steps. */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { copyDurably, writeDurably, writeDurablySync } from '#base/system/durable-file.ts';

const { steps } = vi.hoisted(() => ({ steps: [] as string[] }));
const note = (step: string, path: unknown) => steps.push(`${step} ${basename(String(path))}`);
const written = (options: unknown): string =>
  (options as { flush?: boolean }).flush === true ? 'write and sync' : 'write';

vi.mock('node:fs', async (original) => {
  const real = await original<typeof import('node:fs')>();
  const paths = new Map<number, unknown>();
  return {
    ...real,
    openSync: (...args: Parameters<typeof real.openSync>) => {
      const file = real.openSync(...args);
      paths.set(file, args[0]);
      return file;
    },
    fsyncSync: (file: number) => void note('sync', paths.get(file)),
    writeFileSync: (...args: Parameters<typeof real.writeFileSync>) => {
      real.writeFileSync(...args);
      note(written(args[2]), args[0]);
    },
    renameSync: (...args: Parameters<typeof real.renameSync>) => {
      real.renameSync(...args);
      note('name', args[1]);
    },
  };
});

vi.mock('node:fs/promises', async (original) => {
  const real = await original<typeof import('node:fs/promises')>();
  return {
    ...real,
    open: async (...args: Parameters<typeof real.open>) => {
      const file = await real.open(...args);
      return { sync: async () => void note('sync', args[0]), close: () => file.close() };
    },
    copyFile: async (...args: Parameters<typeof real.copyFile>) => {
      await real.copyFile(...args);
      note('write', args[1]);
    },
    writeFile: async (...args: Parameters<typeof real.writeFile>) => {
      await real.writeFile(...args);
      note(written(args[2]), args[0]);
    },
    rename: async (...args: Parameters<typeof real.rename>) => {
      await real.rename(...args);
      note('name', args[1]);
    },
  };
});

let dir = '';
beforeEach(() => {
  dir = join(mkdtempSync(join(tmpdir(), 'bellwether-durable-')), 'folder');
  steps.length = 0;
});
afterEach(() => rmSync(join(dir, '..'), { recursive: true }));

test('a text is on the disk before it has its name, and the name when the call returns', async () => {
  const path = join(dir, 'a');
  await writeDurably(path, 'old');
  const inOrder = ['write and sync a.tmp', 'name a', 'sync folder'];
  expect(steps.splice(0)).toEqual(inOrder);
  writeDurablySync(path, 'new');
  expect(steps.splice(0)).toEqual(inOrder);
  await copyDurably(path, join(dir, 'copy'));
  expect(steps).toEqual(['write copy', 'sync copy', 'sync folder']);
  expect(readFileSync(join(dir, 'copy'), 'utf8')).toBe('new');
});

test('what is written is for its owner, unless somebody else shall read it', async () => {
  await writeDurably(join(dir, 'a'), 'a');
  writeDurablySync(join(dir, 'b'), 'b');
  writeDurablySync(join(dir, 'c'), 'c', 0o644);
  const modes = ['.', 'a', 'b', 'c'].map((name) => statSync(join(dir, name)).mode & 0o777);
  expect(modes).toEqual([0o700, 0o600, 0o600, 0o644]);
});

test('a write that fails is told and leaves nothing behind', async () => {
  // Nothing can be written where a folder lies; the full disk of a test.
  const path = join(dir, 'a');
  mkdirSync(path, { recursive: true });
  await expect(writeDurably(path, 'a')).rejects.toThrow('EISDIR');
  expect(() => writeDurablySync(path, 'a')).toThrow('EISDIR');
  expect(readdirSync(dir)).toEqual(['a']);
});
