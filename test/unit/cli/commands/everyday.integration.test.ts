/** A file's history, equal files, and what the commands tell a person. */
import { chmodSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { FilePage } from '#api/client/index.ts';
import { AgentError } from '#base/error.ts';
import { addedAgainRows, addedNameRows } from '#cluster/catalog/pins/added-names.ts';
import { queries } from '#cluster/catalog/queries.ts';
import { removeOrphanedNames } from '#files/pins/added-names.ts';
import { useStoredName } from './stored-name.ts';

const withName = await useStoredName();

async function setUp() {
  const stored = await withName();
  const { agent, cli, home, url } = stored;
  agent.verifiedCopiesOf = () => 2;
  async function json(...words: string[]) {
    const { code, out, err } = await cli(...words, '--json');
    expect(code, err).toBe(0);
    return JSON.parse(out);
  }
  const sync = async (): Promise<number> => (await json('sync', join(home, 'app'), 'app')).version;
  const read = async (text: string): Promise<string> =>
    (await fetch(`${url}/v1/content/${text}`)).text();
  return { ...stored, json, sync, read, first: await sync() };
}

test('the history of a file has the versions that changed it, and its advice puts it back', async () => {
  const { home, write, cli, onTerminal, json, sync, read, first } = await setUp();
  write('app/docs/a.txt', 'second');
  const second = await sync();
  for (const name of 'bcde') write(`app/${name}`);
  await sync();
  rmSync(join(home, 'app/docs'), { recursive: true });
  const last = await sync();
  expect((await json('name', 'history', '@app/docs/a.txt')).versions).toMatchObject([
    { version: last, atPath: { cid: null, changes: [{ change: 'removed' }] } },
    { version: second, atPath: { bytes: 6, changes: [{ change: 'changed' }] } },
    { version: first, atPath: { bytes: 5, changes: null, error: null } },
  ]);
  expect((await cli('name', 'history', 'app')).out).toMatch(
    /removed docs\n.*added b, added c, added d and more\n.*changed docs\/a.txt\n.*oldest/,
  );
  const { err } = await onTerminal('name', 'history', '@app/docs/a.txt');
  await json(
    ...err
      .trim()
      .replace(/.*bellwether /, '')
      .split(' '),
  );
  expect([await read('@app/docs/a.txt'), await read('@app/b')]).toEqual(['second', 'app/b']);
  await json('cp', `@app:${first}/docs`, '@app/docs');
  expect(await read('@app/docs/a.txt')).toBe('first');
  for (const path of ['none', 'b/below'])
    expect(await cli('name', 'history', `@app/${path}`)).toMatchObject({ code: 3 });
});

test('a version whose blocks are lost is listed, and does not count as a removal', async () => {
  const { agent, cid, write, json, sync } = await setUp();
  write('app/b');
  await sync();
  const { block } = agent.reads;
  agent.reads.block = (where) =>
    where.cid === cid ? Promise.reject(new AgentError('not-found', 'it is lost')) : block(where);
  expect((await json('name', 'history', 'app/docs')).versions).toMatchObject([
    { atPath: { changes: null, error: null } },
    { atPath: { changes: null, error: 'it is lost' } },
  ]);
});

test('reads take a version, and edits refuse one', async () => {
  const { home, cid, write, cli, json, sync, read, first } = await setUp();
  write('app/docs/a.txt', 'second');
  await sync();
  const old = `@app:${first}/docs/a.txt`;
  await json('get', old, '-o', join(home, 'back'));
  expect([await read(old), readFileSync(join(home, 'back'), 'utf8')]).toEqual(['first', 'first']);
  expect(await json('ls', old)).toMatchObject({ bytes: 5 });
  expect(await json('pin', 'status', `@app:${first}`)).toMatchObject({ cid });
  for (const [line, code, text] of [
    [`rm ${old}`, 2, 'It takes no version here'],
    [`cp @app/keys ${old}`, 2, 'It takes no version here'],
    ['cat @app:9999/docs/a.txt', 3, 'name app has no version 9999'],
    ['cat @app:old/docs/a.txt', 2, 'It takes a number'],
    ['restore @app/docs/a.txt', 2, 'name history @NAME/path'],
    ['history app', 2, 'name history @NAME/path'],
  ] as const)
    expect(await cli(...line.split(' ')), line).toMatchObject({
      code,
      err: expect.stringContaining(text),
    });
});

test('an earlier version reaches no token for one name, and no public name unasked', async () => {
  const { cli, cliOf, json, first } = await setUp();
  const old = `@app:${first}/docs/a.txt`;
  const { token } = await json('api-token', 'create', '--scope', 'write', '--only', 'app');
  for (const words of [
    ['ls', old],
    ['get', old],
    ['cp', old, '@app/'],
  ])
    expect(await cliOf(token)(...words)).toMatchObject({ code: 6 });
  await json('name', 'set', 'app', '@app/docs', '--public');
  expect((await cli('cp', old, '@app/b')).err).toContain('becomes public too');
});

test('a name can be set to a path below a CID', async () => {
  const { cid, json, read } = await setUp();
  await json('name', 'set', 'docs', `${cid}/docs`);
  expect(await read('@docs/a.txt')).toBe('first');
});

test('equal files keep their names until their pin goes, also if they are added at once', async () => {
  const { agent, url, write, cli, json } = await setUp();
  const names = ['feb.txt', 'jan.txt', 'mar.txt'];
  const [{ cid }] = await Promise.all(names.map((name) => json('add', write(name, 'equal'))));
  async function listed(after = ''): Promise<string[]> {
    const answer = await fetch(`${url}/v1/files?tree=true&contains=txt&limit=1${after}`);
    const { pins, next } = (await answer.json()) as FilePage;
    return [...pins.map(({ name }) => name), ...(next ? await listed(`&after=${next}`) : [])];
  }
  await removeOrphanedNames(agent);
  expect(await listed()).toEqual(names);
  for (const name of names) {
    expect(await json('ls', name)).toMatchObject({ cid, name });
    expect((await cli('pin', 'ls', '--name', name.toUpperCase())).out).toContain(cid);
    expect((await cli('pin', 'rm', name)).err).toContain('shares its pin with 2 other names');
  }
  await json('pin', 'rm', cid);
  await json('add', write('apr.txt', 'equal'));
  expect(await listed()).toEqual(['apr.txt']);
  expect((await cli('pin', 'ls', '--name', 'jan')).out).not.toContain(cid);
  await removeOrphanedNames(agent);
  expect(queries['index.list'](agent.bench.db, addedNameRows.range).entries).toEqual([]);
});

test('a name leads to the content of its latest add, also if that was pinned before', async () => {
  const { agent, write, cli, json } = await setUp();
  for (const text of 'ABAB') {
    await json('add', write('notes.txt', text));
    expect((await json('ls', 'notes.txt')).cid).toBe((await json('add', write(text, text))).cid);
  }
  for (const text of 'AB') await cli('pin', 'rm', (await json('ls', text)).cid);
  await removeOrphanedNames(agent);
  expect(queries['index.list'](agent.bench.db, addedAgainRows.range).entries).toEqual([]);
});

test('an edit says what it did on a terminal and in the audit log, and a pipe gets the CID', async () => {
  const { write, cli, onTerminal } = await setUp();
  for (const [line, did] of [
    [`put ${write('b')} @app/`, 'wrote @app/b'],
    ['mv @app/b @app/c', 'moved @app/b to @app/c'],
    ['cp @app/c @app/docs/', 'copied @app/c to @app/docs/'],
    ['mkdir @app/d', 'made @app/d'],
    ['mkdir @app/d', 'nothing has changed'],
    ['rm -r @app/c @app/d', 'removed @app/c, @app/d'],
  ] as const)
    expect((await onTerminal(...line.split(' '))).out).toMatch(
      RegExp(`^${did}\n@app is (now|still) at version \\d+\n$`),
    );
  expect((await cli('mkdir', '@app/e')).out).toMatch(/^@app is now bafy\w+, version \d+\n$/);
  expect((await cli('audit')).out).toMatch(
    /@app: move \/b to \/c\n.*@app: remove \/c, remove \/d\n/s,
  );
});

test('at 80 columns no line is too long, and ls has one line for each row', async () => {
  const { home, onTerminal } = await setUp();
  for (const line of [`sync ${home}/app app`, 'name history app', 'name ls', 'audit']) {
    const { code, out } = await onTerminal(...line.split(' '));
    expect([code, out.match(/^.{81}.*/gm)]).toEqual([0, null]);
  }
  expect((await onTerminal('ls')).out).toMatch(/^NAME.*\n@app.*\n$/);
});

test('add and sync name --preserve for a link and an executable', async () => {
  const { home, write, cli } = await setUp();
  const folder = join(home, 'app');
  chmodSync(write('app/run'), 0o755);
  symlinkSync('run', join(folder, 'link'));
  for (const words of [
    ['sync', folder, 'app'],
    ['add', folder],
  ]) {
    expect((await cli(...words)).err).toMatch(
      /link: symbolic .*--preserve\n.*bit of run .*--preserve/,
    );
    expect((await cli(...words, '--preserve')).err).not.toContain('--preserve');
  }
});
