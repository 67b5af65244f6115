/** Archives and paths as people have them, through the commands and routes to a real engine. */
import { execFileSync } from 'node:child_process';
import { chmodSync, linkSync, readdirSync, readFileSync, readlinkSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { encode } from '@ipld/dag-cbor';
import { encode as encodePb } from '@ipld/dag-pb';
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { afterAll, expect, test } from 'vitest';
import { carHeader, sectionHead } from '#content/ipld/car-file.ts';
import { token, useCopyWaits, useEngine } from '../api/http/test-agent.ts';
import { createEnginePlace } from '../content/engine-fixture.ts';
import { commandLine } from './command-line.ts';

const place = await createEnginePlace();
const { engine } = await place.open('imports');
afterAll(() => place.close());

async function setUp() {
  const line = await commandLine();
  useEngine(line.agent, engine);
  const names = async (): Promise<Record<string, string>> =>
    Object.fromEntries((await line.agent.pins(null, 10)).pins.map((pin) => [pin.cid, pin.name]));
  return { ...line, names };
}

const blockOf = async (code: number, bytes: Uint8Array) => ({
  cid: CID.createV1(code, await sha256.digest(bytes)),
  bytes,
});
const leaf = await blockOf(0x55, Buffer.from('leaf'));
const root = await blockOf(0x71, encode({ leaf: leaf.cid }));
const carOf = (roots: (typeof leaf)[], blocks: (typeof leaf)[]): Buffer =>
  Buffer.concat([
    carHeader(roots.map(({ cid }) => cid)),
    ...blocks.flatMap(({ cid, bytes }) => [sectionHead(cid.bytes, bytes.length), bytes]),
  ]);
const each = { [`${leaf.cid}`]: 'a.car', [`${root.cid}`]: 'b.car' };

test.each([
  ['whole DAGs', carOf([leaf], [leaf]), carOf([root], [root, leaf]), each],
  ['a DAG that needs the other', carOf([leaf], [leaf]), carOf([root], [root]), each],
  ['parts', carOf([], [leaf]), carOf([root], [root]), { [`${root.cid}`]: 'a.car' }],
])('two CARs with %s', async (_what, a, b, pins) => {
  const { run, write, names } = await setUp();
  expect(await run(['add', '--car', write('a.car', a), write('b.car', b)])).toMatchObject({
    code: 0,
  });
  expect(await names()).toEqual(pins);
});

test('a gzipped tar with hard links gives what add gives, and a path in it can be pinned', async () => {
  const { run, write, home, url, names } = await setUp();
  const first = write('site/ä/a', 'leaf');
  for (const name of ['b', 'c'.repeat(120)]) linkSync(first, join(home, 'site', name));
  const { cid, bytes, files } = JSON.parse((await run(['add', '--json', `${home}/site`])).out);
  for (const format of ['gnu', 'pax']) {
    const answer = await fetch(`${url}/v1/content?name=site`, {
      method: 'POST',
      headers: { authorization: `Bearer ${token}`, 'content-type': 'application/x-tar' },
      body: execFileSync('tar', ['-cz', `--format=${format}`, '-C', `${home}/site`, '.']),
    });
    expect(await answer.json()).toMatchObject({ cid, bytes, files });
  }
  await run(['pin', 'add', `/ipfs/${cid}/ä/a`, '--name', 'inner']);
  expect(await names()).toEqual({ [cid]: 'site', [`${leaf.cid}`]: 'inner' });
  expect((await run(['pin', 'add', `/ipfs/${cid}/none`])).err).toContain('does not exist');
});

test("the API's tar and the gateway's have the same entries, modes and times", async () => {
  const { run, write, home, url } = await setUp();
  const script = write('site/ä/run', 'leaf');
  chmodSync(script, 0o4750);
  symlinkSync('ä/run', join(home, 'site/link'));
  write('site/large', 'x'.repeat(1_100_000));
  const { cid } = JSON.parse((await run(['add', '--preserve', '--json', `${home}/site`])).out);
  async function entriesAt(path: string): Promise<string[]> {
    const headers = { authorization: `Bearer ${token}` };
    const input = Buffer.from(await (await fetch(url + path, { headers })).arrayBuffer());
    const lines = execFileSync('tar', ['-tv', '--full-time'], { input, encoding: 'utf8' });
    // The first entry is the folder itself, which the gateway names by its CID.
    return lines.replaceAll(`${cid}/`, '').replace(/\/$/gm, '').trim().split('\n').slice(1);
  }
  const entries = await entriesAt(`/v1/content/${cid}`);
  expect(entries).toHaveLength(4);
  expect(entries.join()).toContain('-rwxr-x---');
  expect(await entriesAt(`/ipfs/${cid}/?format=tar`)).toEqual(entries);
});

test('an add waits until the leader knows the minimum of copies', async () => {
  const { agent, url } = await setUp();
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/octet-stream' };
  const add = () =>
    fetch(`${url}/v1/content?name=t&wait=true&waitMs=50`, {
      method: 'POST',
      headers,
      body: 'leaf',
    });
  useCopyWaits(agent);
  agent.members.push({ name: 'worker-1', peerId: 'peer-2', role: 'worker', zone: '', tags: {} });
  agent.verifiedCopiesOf = () => 1;
  expect(await (await add()).json()).toMatchObject({
    code: 'timeout',
    detail: expect.stringContaining('1 of its 2 copies are verified'),
  });
  agent.verifiedCopiesOf = (cid) => (cid === `${leaf.cid}` ? 2 : 0);
  expect((await add()).status).toBe(201);
});

test('a refused path is named as it was sent', async () => {
  const { write, home, url } = await setUp();
  write('folder/a', 'leaf');
  const twice = execFileSync('tar', [
    '-c',
    '--hard-dereference',
    '-C',
    home,
    'folder/a',
    'folder/a',
  ]);
  async function refusalOf(method: string, path: string, type: string): Promise<unknown> {
    const headers = { authorization: `Bearer ${token}`, 'content-type': `application/${type}` };
    return (await fetch(url + path, { method, headers, body: twice })).json();
  }
  const refused = { code: 'bad-request', detail: 'path "folder/a" appears twice' };
  expect(await refusalOf('POST', '/v1/content?name=t', 'x-tar')).toMatchObject(refused);
  expect(await refusalOf('PUT', '/v1/names/t/files/in', 'x-tar')).toMatchObject(refused);
  expect(await refusalOf('PUT', '/v1/names/t/files/folder//a', 'octet-stream')).toMatchObject({
    detail: 'path "folder//a" holds an empty name',
  });
});

test('adding pinned content under another name renames its pin, and says so', async () => {
  const { run, write, names } = await setUp();
  expect((await run(['add', write('first.txt', 'leaf')])).err).toBe('');
  expect((await run(['add', write('first.txt', 'leaf')])).err).toBe('');
  const again = await run(['add', write('second.txt', 'leaf'), '--json']);
  expect(again.err).toContain("'first.txt' and 'second.txt' have the same content");
  expect(JSON.parse(again.out)).toMatchObject({ name: 'second.txt', renamedFrom: 'first.txt' });
  expect(await names()).toEqual({ [`${leaf.cid}`]: 'second.txt' });
});

/** A UnixFS node of type 4. The target has less than 128 bytes. */
const symlinkOf = (target: string) =>
  blockOf(
    0x70,
    encodePb({
      Data: Buffer.from(`\x08\x04\x12${String.fromCharCode(target.length)}${target}`),
      Links: [],
    }),
  );
const folderOf = (entries: [string, typeof leaf][]) =>
  blockOf(
    0x70,
    encodePb({
      Data: Buffer.from([8, 1]),
      Links: entries.map(([Name, { cid }]) => ({ Name, Hash: cid })),
    }),
  );

test('get writes a symbolic link as a link, alone and in a folder', async () => {
  const { run, write, home } = await setUp();
  const link = await symlinkOf('file');
  const folder = await folderOf([
    ['a-link', link],
    ['file', leaf],
  ]);
  await run(['add', '--car', write('a.car', carOf([folder], [folder, link, leaf]))]);
  expect(await run(['get', `${folder.cid}`, '-o', `${home}/back`])).toMatchObject({ code: 0 });
  expect(readlinkSync(`${home}/back/a-link`)).toBe('file');
  expect(readFileSync(`${home}/back/a-link`, 'utf8')).toBe('leaf');
  expect((await run(['get', `${folder.cid}/a-link`, '-o', `${home}/one`])).out).toContain(
    'one -> file',
  );
  expect(readlinkSync(`${home}/one`)).toBe('file');
});

test('get writes nothing through a link, and refuses one without a target', async () => {
  const { run, write, home } = await setUp();
  write('beside/kept', '');
  const link = await symlinkOf('../beside');
  const empty = await symlinkOf('');
  const inner = await folderOf([['file', leaf]]);
  const twice = await folderOf([
    ['a', link],
    ['a', inner],
  ]);
  await run([
    'add',
    '--car',
    write('a.car', carOf([twice, empty], [twice, link, inner, leaf, empty])),
  ]);
  expect((await run(['get', `${twice.cid}`, '-o', `${home}/back`])).err).toContain(
    "can't be written",
  );
  expect(readdirSync(`${home}/beside`)).toEqual(['kept']);
  expect((await run(['get', `${empty.cid}`, '-o', `${home}/one`])).err).toContain(
    'no valid target',
  );
});
