/** The commands and routes that edit a name, on a real catalog and a real content engine. */
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { request } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, expect, test, vi } from 'vitest';
import type { ContentListing } from '#api/client/index.ts';
import { AgentError } from '#base/error.ts';
import { queries } from '#cluster/catalog/queries.ts';
import { releaseOldVersions } from '#files/names/releases.ts';
import { putRow } from '#search/plan/rows.ts';
import { bytesOf } from '../../../conformance/content.ts';
import { token, useEngine } from '../../api/http/test-agent.ts';
import { createEnginePlace } from '../../content/engine-fixture.ts';
import { useNodes } from '../../files/names/cluster.ts';
import { scratchHome } from '../command-line.ts';

const nodeOf = useNodes();
const place = await createEnginePlace();
afterAll(() => place.close());
const { engine } = await place.openHere('edit');

async function setUp() {
  const node = nodeOf();
  const { agent, port, bench } = node;
  const { home, write, run } = scratchHome();
  useEngine(agent, engine);
  agent.verifiedCopiesOf = () => 2;
  // No time passes between two edits.
  agent.reachedWallMs = () =>
    queries['names.get'](bench.db, { name: 'home' })?.versions[0].atMs ?? 0;
  agent.reads.block = (where) => engine.block(where, { timeoutMs: 1000 });
  agent.search = ((search) => () => ({ ...search, isEnabled: false }))(agent.search());
  const url = `http://127.0.0.1:${(await port.listen()).port}`;
  const cli = (...words: string[]) => run(words, { BELLWETHER_URL: url, BELLWETHER_TOKEN: token });
  async function json(...words: string[]) {
    const { code, out, err } = await cli(...words, '--json');
    expect(code, err).toBe(0);
    return JSON.parse(out);
  }
  async function putFile(path: string, body: string, headers = {}) {
    const answer = await fetch(`${url}/v1/names/home/files/${path}`, {
      method: 'PUT',
      headers: {
        authorization: `Bearer ${token}`,
        'content-type': 'application/octet-stream',
        ...headers,
      },
      body,
    });
    return {
      status: answer.status,
      ...((await answer.json()) as { cid: string; version: number }),
    };
  }
  const current = () => queries['names.get'](bench.db, { name: 'home' })?.versions[0].cid ?? '';
  const read = (path: string) => text(agent.reads.cat(current(), path));
  const pins = () => queries['pins.list'](bench.db, {}).pins;
  const local = (path: string): string => join(home, path);
  return { ...node, url, write, local, cli, json, putFile, current, read, pins };
}

test('the commands give the CID that sync gives the same files, and leave no other pin', async () => {
  const { agent, write, local, json, pins, current } = await setUp();
  const large = bytesOf(1, 3_000_000);
  write('in/large.bin', large);
  write('in/scans/a.txt', 'a');
  write('in/scans/deep/b.txt', '');
  await json('put', local('in/large.bin'), '@home/');
  await json('put', local('in/scans'), '@home/papers');
  await json('put', local('in/scans/a.txt'), '@other/x/a.txt');
  await json('mkdir', '@home/empty/inner', '@home/gone');
  await json('mv', '@home/large.bin', '@home/papers/deep');
  await json('cp', '@home/papers/a.txt', '@home/copy.txt');
  await json('cp', '@other/x', '@home/');
  await json('rm', '-r', '@home/gone', '@home/empty');
  write('same/papers/a.txt', 'a');
  write('same/papers/deep/b.txt', '');
  write('same/papers/deep/large.bin', large);
  write('same/copy.txt', 'a');
  write('same/x/a.txt', 'a');
  expect((await json('sync', local('same'), 'same')).cid).toBe(current());
  expect(await engine.verify(current())).toMatchObject({ blocks: 10 });
  await releaseOldVersions(agent);
  const names = pins().map(({ name, expiresAtMs }) => `${name} ${expiresAtMs}`);
  expect(names.sort()).toEqual(['home null', 'home null', 'other null']);
});

test('edits that wait together share a state, and a refused one fails no other', async () => {
  const { putFile, read, bench } = await setUp();
  await putFile('file', 'x');
  const before = bench.log.index();
  const paths = Array.from({ length: 40 }, (_, n) => (n % 10 === 0 ? `file/${n}` : `d/${n}`));
  const answers = await Promise.all(paths.map((path) => putFile(path, path)));
  expect(answers.map(({ status }) => status)).toEqual(paths.map((_, n) => (n % 10 ? 200 : 409)));
  expect(bench.log.index() - before).toBeLessThan(36);
  for (const path of paths.filter((one) => one.startsWith('d/')))
    expect(await read(path)).toBe(path);
});

test('of writers with one condition, one wins', async () => {
  const { putFile, json } = await setUp();
  const { version } = await putFile('a', 'one');
  const race = async (path: string, headers: object) => {
    const answers = await Promise.all(['x', 'y', 'z'].map((body) => putFile(path, body, headers)));
    return answers.map(({ status }) => status).sort();
  };
  const { cid } = await json('ls', '@home/a');
  expect(await race('b', { 'if-match': `"${version}"` })).toEqual([200, 409, 409]);
  expect(await race('a', { 'if-match': `"${cid}"` })).toEqual([200, 409, 409]);
  expect(await race('c', { 'if-none-match': '*' })).toEqual([200, 409, 409]);
});

test('a busy program pushes no version out, and the first loss can be undone', async () => {
  const { agent, write, local, json, putFile, history, read, pins } = await setUp();
  write('in/a', 'synced');
  const synced = await json('sync', local('in'), 'home', '--keep', '2');
  for (let n = 0; n < 30; n++) await putFile(`log/${n}`, `${n}`);
  await putFile('log/0', 'replaced');
  await releaseOldVersions(agent);
  expect((await history('home')).map(({ cid }) => cid).slice(2)).toEqual([synced.cid]);
  expect(pins()).toHaveLength(3);
  await json('name', 'rollback', 'home');
  expect([await read('log/0'), await read('log/29')]).toEqual(['0', '29']);
});

test('a sync asks before it discards an edit, and only then', async () => {
  const { write, local, cli, json, putFile, read } = await setUp();
  write('in/a', 'one');
  await json('sync', local('in'), 'home');
  await putFile('d/b', 'edited');
  write('in/a', 'two');
  const refused = await cli('sync', local('in'), 'home');
  expect(refused).toMatchObject({ code: 4, err: expect.stringContaining('discard those of /d;') });
  write('in/d/b', 'edited');
  await json('sync', local('in'), 'home');
  await putFile('a', 'edited');
  await json('sync', local('in'), 'home', '--discard-edits');
  expect(await read('a')).toBe('two');
});

test('a sync asks before it discards an edit that a rollback has brought back', async () => {
  const { write, local, cli, json, putFile } = await setUp();
  write('in/a', 'one');
  await json('sync', local('in'), 'home');
  await putFile('b', 'edited');
  await json('rm', '@home/b');
  await json('name', 'rollback', 'home');
  const refused = await cli('sync', local('in'), 'home');
  expect(refused).toMatchObject({ code: 4, err: expect.stringContaining('discard those of /b;') });
});

test('nothing private gets into a public name unasked', async () => {
  const { write, local, cli, json, putFile, current } = await setUp();
  write('diary.txt', 'private');
  write('id_rsa', '-----BEGIN OPENSSH PRIVATE KEY-----\nabc');
  await json('put', local('diary.txt'), '@other/');
  await putFile('index.html', 'hello');
  const { cid } = await json('name', 'set', 'home', '--public');
  expect((await cli('cp', '@other/diary.txt', '@home/')).err).toContain('becomes public too');
  expect((await cli('put', local('id_rsa'), '@home/')).err).toContain('looks secret');
  expect(current()).toBe(cid);
  await json('cp', '@home/index.html', '@home/404.html');
  await json('cp', '@other/diary.txt', '@home/', '--yes');
});

test('a space at the end of a copied path belongs to the name of the file', async () => {
  const { write, local, json, read } = await setUp();
  write('n', 'plain');
  write('n ', 'spaced');
  const { cid } = await json('put', local('n'), local('n '), '@other/');
  await json('cp', '@other/n ', '@home/by-name');
  await json('cp', `${cid}/n `, '@home/by-cid');
  await json('cp', `${cid}/n\n`, '@home/pasted');
  const texts = await Promise.all(['by-name', 'by-cid', 'pasted'].map(read));
  expect(texts).toEqual(['spaced', 'spaced', 'plain']);
});

test('FOLDER/. puts the entries of the folder, and two sources never overwrite each other', async () => {
  const { write, local, cli, json, read } = await setUp();
  write('u/n', 'u');
  write('v/n', 'v');
  expect((await cli('rm', '@home/n')).err).toContain('no name home');
  await json('put', `${local('u')}/.`, '@home');
  await json('put', local('u'), local('v'), '@home');
  for (const words of [
    ['put', local('u/n'), local('v/n')],
    ['cp', '@home/u/n', '@home/v/n'],
    ['mv', '@home/u/n', '@home/v/n'],
  ])
    expect((await cli(...words, '@home/')).err).toContain('would become @home/n');
  expect([await read('n'), await read('v/n')]).toEqual(['u', 'v']);
});

test('a body of any type is stored as a file, except a form', async () => {
  const { putFile, read } = await setUp();
  for (const type of ['text/plain', 'application/json', 'application/x-www-form-urlencoded']) {
    expect((await putFile('a', `{ ${type}`, { 'content-type': type })).status).toBe(200);
    expect(await read('a')).toBe(`{ ${type}`);
  }
  const form = { 'content-type': 'multipart/form-data; boundary=b' };
  expect((await putFile('a', '--b--', form)).status).toBe(415);
});

test("a read's ETag is a condition on that file alone, and on no other content", async () => {
  const { putFile, port, write, local, json } = await setUp();
  await putFile('a b', 'one');
  const { etag } = (await port.server.inject('/v1/content/@home/a%20b')).headers;
  await putFile('other', 'x');
  expect((await putFile('a b', 'two', { 'if-match': etag })).status).toBe(200);
  expect((await putFile('a b', 'three', { 'if-match': etag })).status).toBe(409);
  write('two', 'two');
  const { cid } = await json('put', local('two'), '@other/');
  expect((await putFile('a b', 'three', { 'if-match': `"${cid}/two"` })).status).toBe(409);
});

test('during a run of edits, a search in the name asks for the newest indexed state', async () => {
  const { agent, bench, putFile, call } = await setUp();
  agent.search = () => ({ isEnabled: true }) as never;
  const indexed = await putFile('a', 'one');
  bench.run(putRow('pin', indexed.cid, { hasText: true, indexer: 1, model: null }));
  await putFile('b', 'two');
  const files = vi.fn(async () => ({ value: { hits: [] }, appliedIndex: 0, staleMs: 0 }));
  agent.search = () => ({ files }) as never;
  await call('GET', '/v1/search?q=one&in=@home/a');
  expect(files.mock.lastCall).toMatchObject([{ within: { cid: indexed.cid, path: 'a' } }, {}]);
});

test('a rollback passes over an earlier state with the same content', async () => {
  const { putFile, json, current } = await setUp();
  const original = await putFile('a', 'one');
  await putFile('b', 'two');
  const both = await json('name', 'set', 'home', (await putFile('c', 'three')).cid);
  await json('name', 'set', 'home', original.cid);
  await json('rm', '@home/a');
  await json('cp', `${original.cid}/a`, '@home/');
  expect(current()).toBe(original.cid);
  await json('name', 'rollback', 'home');
  expect(current()).toBe(both.cid);
});

test("a read's ETag outlasts the state that it was read from", async () => {
  const { agent, putFile, url, current, history } = await setUp();
  const { cid: root } = await putFile('d/a', 'one');
  const get = (path: string, headers = {}, method = 'GET') =>
    fetch(`${url}/v1/content/@home/${path}`, { headers, method });
  const etag = (await get('d/a')).headers.get('etag') ?? '';
  const folderTag = (await get('d')).headers.get('etag') ?? '';
  expect((await get('d/a', {}, 'HEAD')).headers.get('etag')).toBe(etag);
  for (const path of ['b', 'c', 'e']) await putFile(path, path);
  await releaseOldVersions(agent);
  expect((await history('home')).map(({ cid }) => cid)).not.toContain(root);
  expect((await get('d', { 'if-none-match': folderTag })).status).toBe(304);
  expect(await (await get('d/a', { 'if-match': etag, range: 'bytes=1-' })).text()).toBe('ne');
  expect((await putFile('d/a', 'two', { 'if-match': etag })).status).toBe(200);
  expect((await putFile('d/a', 'six', { 'if-match': `"${current()}/d/a"` })).status).toBe(200);
});

test('a download is not resumed from another version', async () => {
  const { putFile, url } = await setUp();
  await putFile('a', 'one');
  const paths = ['/v1/content/@home/a', '/ipfs/@home/a'];
  const tags = await Promise.all(
    paths.map(async (path) => (await fetch(url + path)).headers.get('etag')),
  );
  const resume = (tag: (at: number) => string) =>
    Promise.all(
      paths.map(async (path, at) => {
        const headers = { range: 'bytes=1-', 'if-match': tag(at) };
        return (await fetch(url + path, { headers })).status;
      }),
    );
  expect(await resume((at) => `"a,b", ${tags[at]}`)).toEqual([206, 206]);
  expect(await resume((at) => `W/${tags[at]}`)).toEqual([412, 412]);
  await putFile('a', 'two');
  expect(await resume((at) => `${tags[at]}`)).toEqual([412, 412]);
  expect(await resume(() => '*')).toEqual([206, 206]);
});

test('If-Match: * replaces a file, and makes none', async () => {
  const { putFile, read } = await setUp();
  expect((await putFile('a', 'one', { 'if-match': '*' })).status).toBe(409);
  await putFile('a', 'one');
  expect((await putFile('a', 'two', { 'if-match': '*' })).status).toBe(200);
  expect(await read('a')).toBe('two');
  // With a key, only the edit itself checks the condition.
  expect((await putFile('b', 'x', { 'if-match': '*', 'idempotency-key': 'k' })).status).toBe(409);
});

test('a condition that fails is answered before the body has ended', async () => {
  const { putFile, url, current } = await setUp();
  await putFile('a', 'one');
  for (const condition of [{ 'if-none-match': '*' }, { 'if-match': `"${current()}"` }]) {
    const headers = { authorization: `Bearer ${token}`, 'content-length': 1000, ...condition };
    const upload = request(`${url}/v1/names/home/files/a`, { method: 'PUT', headers });
    upload.write('only a part');
    const [answer] = await once(upload, 'response');
    upload.destroy();
    expect(answer.statusCode).toBe(409);
  }
});

test('a read of a name is confirmed, and one by its CID is not', async () => {
  const { agent, putFile, call, json } = await setUp();
  await putFile('a', '1');
  const [{ cid }] = await json('name', 'ls');
  const confirm = vi.spyOn(agent, 'confirm');
  for (const route of ['content', 'files']) {
    confirm.mockClear();
    expect((await call('GET', `/v1/${route}/${cid}/a`)).status).toBe(200);
    expect(confirm).not.toHaveBeenCalled();
    expect((await call('GET', `/v1/${route}/@home/a`)).status).toBe(200);
    expect(confirm.mock.calls).toMatchObject([['required', {}]]);
  }
});

test.each([3, 3_000_000])(
  'a body of %i bytes is stored only if its checksum fits',
  async (size) => {
    const { putFile, url, pins } = await setUp();
    const body = 'x'.repeat(size);
    const fieldsOf = (bytes: string) => [
      { 'content-md5': hash('md5', bytes, 'base64') },
      { 'content-digest': `crc32c=:AAAAAA==:, sha-256=:${hash('sha256', bytes, 'base64')}:` },
      { 'repr-digest': `sha-512=:${hash('sha512', bytes, 'base64')}:` },
      { digest: `SHA-256=${hash('sha256', bytes, 'base64')}` },
    ];
    async function post(path: string, type: string, sent: string, fields: object) {
      const headers = { authorization: `Bearer ${token}`, 'content-type': type, ...fields };
      return (await fetch(url + path, { method: 'POST', headers, body: sent })).status;
    }
    const edit = JSON.stringify({ changes: [{ type: 'mkdir', path: 'd' }] });
    for (const fields of fieldsOf('other')) {
      const refused = { status: 400, detail: expect.stringContaining("The body's") };
      expect(await putFile('a', body, fields)).toMatchObject(refused);
      expect(await post('/v1/content', 'application/octet-stream', body, fields)).toBe(400);
      expect(await post('/v1/names/home/files', 'application/json', edit, fields)).toBe(400);
    }
    expect((await putFile('a', body, { 'content-digest': 'crc32c=:AAAAAA==:' })).status).toBe(400);
    expect(pins()).toEqual([]);
    for (const fields of fieldsOf(body))
      expect((await putFile('a', body, fields)).status).toBe(200);
    for (const fields of fieldsOf(edit))
      expect(await post('/v1/names/home/files', 'application/json', edit, fields)).toBe(200);
  },
);

test('a page of another site loads nothing but content whose CID it knows', async () => {
  const { putFile, port } = await setUp();
  const { cid } = await putFile('config.js', 'secret = 1');
  const load = (url: string, site: string, dest = 'script') =>
    port.server.inject({ url, headers: { 'sec-fetch-site': site, 'sec-fetch-dest': dest } });
  for (const url of ['/v1/content/@home/config.js', '/ipfs/%40home/config.js', '/v1/names/home']) {
    expect((await load(url, 'cross-site')).statusCode, url).toBe(403);
    expect((await load(url, 'same-site', 'iframe')).statusCode, url).toBe(403);
    expect((await load(url, 'cross-site', 'document')).statusCode, url).toBeLessThan(400);
    const own = await load(url, 'same-origin');
    expect(own.statusCode, url).toBeLessThan(400);
    expect(own.headers['cross-origin-resource-policy'], url).toBe('same-origin');
  }
  const byCid = await load(`/ipfs/${cid}/config.js`, 'cross-site');
  expect([byCid.statusCode, byCid.headers['cross-origin-resource-policy']]).toEqual([
    200,
    undefined,
  ]);
});

test('a secret folder or name counts wherever it is in the source or the target', async () => {
  const { write, local, cli, json, putFile, current, read } = await setUp();
  write('proj/.kube/config', 'plain');
  write('proj/.git/HEAD', 'plain');
  write('notes.txt', 'plain');
  write('dist/.well-known/a', 'known');
  await json('put', local('proj'), '@other/');
  const pinned = await json('add', local('proj/.kube'));
  await putFile('index.html', 'hello');
  const { cid } = await json('name', 'set', 'home', '--public');
  for (const words of [
    ['share', '@other/proj/.git'],
    ['share', '@other/proj/.kube/config'],
    ['share', pinned.cid],
    ['cp', '@other/proj/.kube', '@home/', '--yes'],
    ['cp', '@other/proj/.kube/config', '@home/', '--yes'],
    ['put', local('notes.txt'), '@home/.env'],
    ['put', local('notes.txt'), '@home/.ssh/'],
    ['put', local('proj/.kube/config'), '@home/'],
  ])
    expect((await cli(...words)).err, words.join(' ')).toContain('looks secret');
  expect(current()).toBe(cid);
  await json('cp', '@other/proj/.kube', '@home/', '--yes', '--allow-secret', '.kube');
  await json('put', local('notes.txt'), '@home/.env', '--allow-secret', '.env');
  await json('put', `${local('dist')}/.`, '@home');
  expect(await read('.well-known/a')).toBe('known');
});

test('a path finds an entry whose accents have the other form', async () => {
  const { write, local, cli, json, url, read } = await setUp();
  const typed = 'caf\u00e9/r\u00e9sum\u00e9';
  const stored = typed.normalize('NFD');
  const paths = async () => {
    const listing = await fetch(`${url}/v1/content/@home?list=true`);
    return ((await listing.json()) as ContentListing).items.map(({ path }) => path);
  };
  write(`mac/${stored}`, 'old');
  write(`linux/${typed}`, 'merged');
  write('new', 'new');
  await json('sync', local('mac'), 'home');
  const before = await paths();
  for (const route of ['/v1/content', '/ipfs'])
    expect(await (await fetch(`${url}${route}/@home/${typed}`)).text()).toBe('old');
  await json('put', local('new'), `@home/${typed}`);
  expect([await read(stored), await paths()]).toEqual(['new', before]);
  await json('put', `${local('linux')}/.`, '@home');
  expect([await read(stored), await paths()]).toEqual(['merged', before]);
  await json('mv', '@home/cafe\u0301', '@home/caf\u00e9');
  expect((await cli('rm', `@home/${typed}`)).code).toBe(0);
  expect(await paths()).toEqual(['caf\u00e9']);
});

test('a failure names the node, and not its peer id', async () => {
  const { agent, putFile } = await setUp();
  const peer = `12D3KooW${'a'.repeat(44)}`;
  agent.nameOf = (id) => (id === peer ? 'nas' : id);
  agent.query = () => Promise.reject(new AgentError('unavailable', `not connected to ${peer}`));
  expect(await putFile('a', 'one')).toMatchObject({ detail: 'not connected to nas' });
});

test('an error names the path and the option as they were typed', async () => {
  const { putFile, cli } = await setUp();
  await putFile('a.txt', 'one');
  for (const command of ['cat', 'ls'])
    expect((await cli(command, '@home/b.txt')).err).toContain('@home/b.txt does not exist');
  const { err } = await cli('name', 'set', 'home', '@home', '--keep', '200');
  expect(err).toMatch(/^bellwether: --keep: .*50/);
});
