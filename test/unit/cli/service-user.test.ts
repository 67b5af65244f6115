/** The checks of `--user`, with stand-ins for getent and setpriv, so that they need no root. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { checkUser, giveFolder } from '#cli/service-user.ts';

let root: string;
let data: string;
const program = (name: string, text: string): void =>
  writeFileSync(join(root, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'bellwether-user-'));
  data = join(root, 'data');
  const own = `owner) echo owner:x:${statSync(root).uid}:7::/:/bin/false`;
  program('getent', `case $2 in ${own} ;; other) echo other:x:54321:7:: ;; *) exit 2 ;; esac`);
  program('setpriv', 'shift 5; "$@"');
  vi.stubEnv('PATH', root);
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(root, { recursive: true });
});

test('a new or empty folder can be given to the user', async () => {
  await checkUser('other', { data, files: [] });
  mkdirSync(data);
  const user = await checkUser('other', { data, files: [import.meta.filename] });
  program('chown', `echo "$*" >'${root}/calls'`);
  await giveFolder(user, data);
  expect(readFileSync(join(root, 'calls'), 'utf8')).toBe(`-R 54321:7 ${data}/\n`);
});

test('a folder with content must belong to the user already', async () => {
  mkdirSync(join(data, 'log'), { recursive: true });
  expect(await checkUser('owner', { data, files: [] })).toMatchObject({ name: 'owner' });
  await expect(checkUser('other', { data, files: [] })).rejects.toThrow(`chown -R other: ${data}`);
});

test('each other obstacle is named', async () => {
  for (const name of ['absent', '-x', 'a\nExecStartPre=b', ''])
    await expect(checkUser(name, { data, files: [] })).rejects.toThrow('has no user');
  const deep = { data: join(data, 'deep'), files: [] };
  await expect(checkUser('other', deep)).rejects.toThrow(`${data} is missing or closed`);
  await expect(checkUser('other', { data, files: [data] })).rejects.toThrow(`can't read ${data}`);
  rmSync(join(root, 'setpriv'));
  await expect(checkUser('other', { data, files: [] })).rejects.toThrow("can't be checked");
});
