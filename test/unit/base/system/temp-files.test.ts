/** What is there for the time of some work only, in real processes that a signal ends. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { rename } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { withTempFiles } from '#base/system/temp-files.ts';

const source = new URL('../../../../src/base/system/temp-files.ts', import.meta.url).href;
let dir = '';

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'bellwether-passing-'));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

test('nothing stays behind but what got another name', async () => {
  const draft = join(dir, 'draft');
  const fails = withTempFiles(draft, async () => {
    mkdirSync(join(draft, 'keys'), { recursive: true });
    throw new Error('no');
  });
  await expect(fails).rejects.toThrow('no');
  expect(readdirSync(dir)).toEqual([]);
  await withTempFiles(draft, async () => {
    writeFileSync(draft, 'whole');
    await rename(draft, join(dir, 'made'));
  });
  expect(readdirSync(dir)).toEqual(['made']);
  expect(process.listenerCount('SIGHUP')).toBe(0);
});

test.each(['SIGINT', 'SIGTERM', 'SIGHUP'] as const)('a process ended by %s', async (signal) => {
  const [draft, folder] = [join(dir, 'draft'), join(dir, 'folder')];
  // As a backup does that is being read back: one within the other.
  const program = `
    import { mkdirSync, writeFileSync } from 'node:fs';
    import { withTempFiles } from ${JSON.stringify(source)};
    const [draft, folder] = ${JSON.stringify([draft, folder])};
    setInterval(() => undefined, 1000);
    await withTempFiles(draft, () => withTempFiles(folder, () => new Promise(() => {
      writeFileSync(draft, 'keys');
      mkdirSync(folder);
      console.log('ready');
    })));`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', program], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const ended = once(child, 'exit');
  await once(child.stdout, 'data');
  expect(existsSync(draft)).toBe(true);
  child.kill(signal);
  expect(await ended).toEqual([null, signal]);
  expect(readdirSync(dir)).toEqual([]);
});
