/** `ls`, `du` and the MCP's listing show one tree, on a real catalog and a real content engine. */
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { createClient, type FileEntry, type FilePage } from '#api/client/index.ts';
import { listFiles } from '#api/mcp/content-tools.ts';
import { AgentError } from '#base/error.ts';
import { localRead } from '#files/pins/api.ts';
import { token } from '../../api/http/test-agent.ts';
import { useStoredName } from './stored-name.ts';

const withName = await useStoredName();

async function setUp() {
  const node = await withName();
  async function json(...words: string[]) {
    const { code, out, err } = await node.cli(...words, '--json');
    expect(code, err).toBe(0);
    return JSON.parse(out);
  }
  const add = async (path: string): Promise<string> =>
    (await node.cli('add', join(node.home, path), '-Q')).out.trim();
  const client = createClient({ urls: node.url, token });
  return { ...node, json, add, client };
}

const namesIn = ({ entries }: Pick<FileEntry, 'entries'>): string[] =>
  entries.map(({ name }) => name);

test('the top level has names and loose pins, without versions, shares and temporary pins', async () => {
  const { agent, cli, json, write, add, client } = await setUp();
  const { cid: current } = await json('put', write('b.txt'), '@app/');
  write('photos/sea.jpg');
  const photos = await add('photos');
  for (const path of ['photos', 'photos/sea.jpg', '@app/docs'])
    expect((await cli('share', path)).code).toBe(0);
  async function* entries() {
    yield { path: 'file', content: new Blob(['unasked']).stream() };
  }
  await agent.pinset.pins.add(
    { entries: entries() },
    { fields: null, place: 'query', index: false },
  );
  expect((await client.listFiles({})).total).toBe(6);

  const { value: searched } = await agent.query('tree.searched', {}, localRead);
  expect([searched.folded.length, searched.folded.includes(photos)]).toEqual([3, false]);

  const page: FilePage = await json('ls');
  expect(page).toMatchObject({
    pins: [
      { name: 'app', cid: current, given: current, isName: true, public: false },
      { name: 'photos', cid: photos, bytes: 14 },
    ],
    next: null,
    total: 2,
  });
  expect((await cli('ls')).out).toMatch(/^NAME.*\n@app .*\nphotos .*\n$/);
  expect((await cli('du')).out).toMatch(/ @app\n.* photos\n.* in 2 entries\n$/);
  expect(await listFiles(client, { sort: 'name' })).toMatchObject({
    entries: [{ name: '@app', cid: current }, { name: 'photos' }],
    total: 2,
  });
});

test('the total counts once what names and pins share', async () => {
  const { agent, json, write, add, home, client } = await setUp();
  const before = (await json('du')).bytes;
  write('family/film.mp4', randomBytes(300_000));
  for (const text of ['first', 'second']) {
    write('family/notes.txt', text);
    await add('family');
  }
  write('family/more.bin', randomBytes(50_000));
  const { cid } = await json('sync', join(home, 'family'), 'one');
  await json('name', 'set', 'two', cid);
  const usage = await json('du');
  expect(usage.count).toBe(5);
  // The rest is the texts and the blocks of the folders.
  expect(Math.floor((usage.bytes - before) / 1000)).toBe(350);
  const family = await client.listFiles({ tree: true, contains: 'FAM' });
  expect([family.total, Math.floor(family.bytes / 1000)]).toEqual([2, 300]);

  agent.reads.distinctBytes = () =>
    Promise.reject(new AgentError('unavailable', 'content is down'));
  expect(Math.floor(((await json('du')).bytes - before) / 1000)).toBe(950);
});

test('where pins share a name, reading takes the newest and says so, and changing asks', async () => {
  const { cli, json, write, add, home } = await setUp();
  write('family/notes.txt', 'old');
  await add('family');
  write('family/notes.txt', 'newer');
  const newest = await add('family');
  for (const words of [
    ['ls', 'family'],
    ['du', 'family'],
    ['get', 'family/notes.txt', '-o', join(home, 'got')],
    ['cp', 'family/notes.txt', '@app/'],
    ['share', 'family'],
    ['pin', 'status', 'family'],
  ])
    expect(await cli(...words), `${words}`).toMatchObject({
      code: 0,
      err: expect.stringContaining(`2 pins are named family; taking the newest, ${newest} of `),
    });
  expect(readFileSync(join(home, 'got'), 'utf8')).toBe('newer');
  expect(await json('ls', 'family')).toMatchObject({ cid: newest });
  expect(await json('ls', '@app/notes.txt')).toMatchObject({ bytes: 5 });
  for (const words of [
    ['pin', 'rm', 'family'],
    ['pin', 'add', 'family', '--expire-in', '1d'],
  ])
    expect(await cli(...words)).toMatchObject({ code: 4, err: expect.stringContaining('a CID') });
  expect((await cli('ls')).out.match(/^family \(older\) /gm)).toHaveLength(1);
  write('family/notes.txt', 'old');
  const again = await add('family');
  expect(again).not.toBe(newest);
  expect(await json('ls', 'family')).toMatchObject({ cid: again });
});

test("of a name's own pins, reading takes the current version, also after a rollback", async () => {
  const { cli, json, write, home, cid } = await setUp();
  write('app/more.txt');
  await json('sync', join(home, 'app'), 'app');
  await json('name', 'rollback', 'app');
  expect((await cli('ls', 'app')).err).toContain('taking the newest, @app');
  expect(await json('ls', 'app')).toMatchObject({ cid });
});

test('a folder is listed and measured alike by the agent, and by the command if it refuses', async () => {
  const { agent, cli, json, write, add } = await setUp();
  write('pics/IMG_10.jpg', 'a'.repeat(10));
  write('pics/img_9.jpg', 'a'.repeat(300));
  write('pics/IMG_2.jpg', 'b'.repeat(10));
  write('pics/album/deep/one', 'a'.repeat(400));
  write('pics/album/two', 'a'.repeat(400));
  await add('pics');
  async function check(): Promise<void> {
    expect(namesIn(await json('ls', 'pics'))).toEqual([
      'album',
      'IMG_2.jpg',
      'img_9.jpg',
      'IMG_10.jpg',
    ]);
    const largest = await json('ls', 'pics', '--sort', 'size', '--limit', '3');
    expect([namesIn(largest), largest.next]).toEqual([['album', 'img_9.jpg', 'IMG_2.jpg'], 3]);
    expect(await json('du', 'pics', '--limit', '2')).toEqual({
      bytes: 1120,
      count: 4,
      entries: [
        { name: 'album/', bytes: 800 },
        { name: 'img_9.jpg', bytes: 300 },
      ],
    });
    expect((await cli('du', 'pics/img_9.jpg')).out).toMatch(/300 B {2}pics\/img_9.jpg\n/);
  }
  await check();
  agent.reads.sortedPage = () => Promise.reject(new AgentError('too-large', 'too many entries'));
  await check();
});

test('a token for one name sorts its own folders, and learns nothing of the rest', async () => {
  const { cli, cliOf, url, write, add, cid, json } = await setUp();
  write('secret/plan.txt');
  const other = await add('secret');
  await json('name', 'set', 'other', other);
  const given = (await cli('api-token', 'create', '--scope', 'read', '--only', '@app')).out.trim();
  async function get(path: string) {
    const answer = await fetch(url + path, { headers: { authorization: `Bearer ${given}` } });
    return { status: answer.status, text: await answer.text() };
  }
  for (const sort of ['name', 'size', 'usage']) {
    // The owner's listing leaves the folder in the agent's memory.
    await createClient({ urls: url, token }).getFile({ cid: other, sort: sort as 'name' });
    const own = await get(`/v1/files/@app?sort=${sort}`);
    expect(namesIn(JSON.parse(own.text)).sort()).toEqual(['docs', 'keys']);
    for (const root of [other, cid, '@other'])
      expect((await get(`/v1/files/${root}?sort=${sort}`)).status, root).toBe(403);
    expect((await get(`/v1/files/@app%2F..%2F@other?sort=${sort}`)).status).toBe(400);
  }
  for (const query of ['tree=true', 'tree=true&name=app', 'tree=true&contains=sec'])
    expect((await get(`/v1/files?${query}`)).status, query).toBe(403);
  for (const words of [['ls'], ['du'], ['ls', 'secret'], ['du', 'secret'], ['ls', 'app']]) {
    const { out, err } = await cliOf(given)(...words);
    expect([out, err], `${words}`).toEqual(['', expect.stringContaining('only the files of @app')]);
  }
});
