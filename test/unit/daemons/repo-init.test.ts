/** What a home is made of when `init`, or the agent beside it, ended before its time. */
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { makeHome } from '#daemons/repo-init.ts';

let home: string;
beforeEach(() => {
  home = join(mkdtempSync(join(tmpdir(), 'bellwether-new-home-')), 'home');
});
afterEach(() => rmSync(join(home, '..'), { recursive: true }));

function fill(folder: string, files: Readonly<Record<string, string>>): void {
  mkdirSync(folder, { recursive: true });
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
}

const filesIn = (folder: string): Record<string, string> =>
  Object.fromEntries(
    readdirSync(folder)
      .sort()
      .map((name) => [name, readFileSync(join(folder, name), 'utf8')]),
  );

const make = (files: Readonly<Record<string, string>> = { config: 'new', version: 'new' }) =>
  makeHome(home, { needs: ['config'], init: async (draft) => fill(draft, files) });

test('a home gets there whole, and is made once', async () => {
  await make();
  await make({ config: 'second' });
  expect(filesIn(home)).toEqual({ config: 'new', version: 'new' });
});

test('while it is made nothing of it is in the home, and what an earlier init left goes', async () => {
  const left = join(home, 'bellwether-draft-abc');
  fill(join(left, 'home'), { config: 'half' });
  const init = async (draft: string): Promise<void> => {
    fill(draft, { config: 'new' });
    expect([existsSync(join(home, 'config')), existsSync(left)]).toEqual([false, false]);
  };
  await makeHome(home, { needs: ['config'], init });
  expect(filesIn(home)).toEqual({ config: 'new' });
});

test('what was there stays, and only what is missing is added', async () => {
  fill(home, { version: 'theirs', 'swarm.key': 'theirs' });
  await make();
  expect(filesIn(home)).toEqual({ config: 'new', 'swarm.key': 'theirs', version: 'theirs' });
});

test('an agent that ended while the whole home moved up goes on with it', async () => {
  fill(home, { version: 'moved' });
  fill(join(home, 'bellwether-whole-draft'), { config: 'rest', mark: 'rest' });
  await make();
  expect(filesIn(home)).toEqual({ config: 'rest', mark: 'rest', version: 'moved' });
});

test('a home that a person has made since gets nothing of ours', async () => {
  fill(home, { config: 'theirs' });
  fill(join(home, 'bellwether-whole-draft'), { config: 'ours', mark: 'ours' });
  await make();
  expect(filesIn(home)).toEqual({ config: 'theirs' });
});
