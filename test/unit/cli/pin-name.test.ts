/** A pin's name in place of its CID. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { commandLine } from './command-line.ts';

const cid = 'bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku';

test('get, pin add and pin rm take it, and completion offers it', async () => {
  const { run, write, home } = await commandLine();
  write('photos/a #1 100%25.txt', 'sea');
  const added = (await run(['add', join(home, 'photos'), '-Q'])).out.trim();
  await run(['get', 'photos/a #1 100%25.txt', '-o', join(home, 'back')]);
  expect(readFileSync(join(home, 'back'), 'utf8')).toBe('sea');
  expect((await run(['complete', '--', 'get', 'pho'])).out).toBe('photos\n:4\n');
  expect((await run(['pin', 'add', 'photos', '--max', '4'])).out).toContain(`pinned ${added}`);
  expect((await run(['pin', 'rm', 'photos/a #1 100%25.txt'])).code).toBe(2);
  expect((await run(['pin', 'rm', 'photos'])).out).toBe(`unpinned ${added}\n`);
});

test('an empty, unknown or shared name removes nothing', async () => {
  const { run, write } = await commandLine();
  await run(['pin', 'add', cid]);
  for (const word of ['', '/', 'unknown']) expect((await run(['pin', 'rm', word])).code).toBe(2);
  await run(['pin', 'add', cid, '--name', 'a.txt']);
  await run(['add', write('a.txt')]);
  const { code, err } = await run(['pin', 'rm', 'a.txt']);
  expect([code, err]).toEqual([4, expect.stringContaining('2 pins are named a.txt')]);
  expect(JSON.parse((await run(['pin', 'ls', '--json'])).out)).toHaveLength(2);
});
