/** kubo's `files` commands, as its JavaScript client sends them. */
import { Readable } from 'node:stream';
import { buffer, text } from 'node:stream/consumers';
import type { KuboRPCClient } from 'kubo-rpc-client';
import { afterAll, expect, test } from 'vitest';
import { bytesOf } from '../../../../../conformance/content.ts';
import { createEnginePlace } from '../../../../content/engine-fixture.ts';
import { useRpc } from './rpc.ts';

const place = await createEnginePlace();
afterAll(() => place.close());
const setUp = useRpc((await place.openHere('mfs')).engine);

const create = { create: true, parents: true };
/** The client passes on an option that its types lack. */
const toFiles = (to: string): object => ({ toFiles: to });
const namesIn = (ipfs: KuboRPCClient, path: string): Promise<string[]> =>
  Readable.from(ipfs.files.ls(path))
    .map(({ name }) => name)
    .toArray();

test('the commands edit the name mfs, which is an empty folder at first', async () => {
  const { ipfs, call } = await setUp();
  const { files } = ipfs;
  expect(await files.stat('/')).toMatchObject({ type: 'directory', blocks: 0 });
  expect(await namesIn(ipfs, '/')).toEqual([]);
  await files.write('/a/note ', 'hello world', create);
  await files.write('/a/note', 'other', create);
  await files.mkdir('/b');
  await files.cp('/a/note ', '/b/copy');
  await files.mv('/a', '/b');
  await files.rm('/b/a/note');
  expect(await namesIn(ipfs, '/b/a')).toEqual(['note ']);
  expect(await text(files.read('/b/copy', { offset: 6, length: 3 }))).toBe('wor');
  expect(await files.stat('/b/copy')).toMatchObject({ type: 'file', size: 11 });
  expect((await call('GET', '/v1/names/mfs')).body.cid).toBe(`${await files.flush('/')}`);
});

test('a write overlays, extends or truncates the file, and writes to one file take turns', async () => {
  const { files } = (await setUp()).ipfs;
  const large = Buffer.from(bytesOf(1, 1_200_000));
  await files.write('/f', large, create);
  await files.write('/f', 'abc', { offset: 1_048_575, length: 2 });
  large.write('ab', 1_048_575);
  expect((await buffer(files.read('/f'))).equals(large)).toBe(true);
  await files.write('/f', 'x', { truncate: true, offset: 2 });
  await Promise.all([4, 5, 6].map((offset) => files.write('/f', `${offset}`, { offset })));
  expect(await text(files.read('/f'))).toBe('\0\0x\u0000456');
});

test("a command that fails has kubo's words, and changes nothing", async () => {
  const { files } = (await setUp()).ipfs;
  await files.write('/d/f', 'x', create);
  await files.mkdir('/e');
  const before = await files.flush('/');
  const refusals: [() => Promise<unknown>, string][] = [
    [() => files.stat('/no'), 'file does not exist'],
    [() => files.stat('/d/f/g'), 'cannot access d/f/g: Not a directory'],
    [() => files.mkdir('/d'), 'file already exists'],
    [() => files.mkdir('d'), 'paths must start with a leading slash'],
    [() => files.mkdir('/d/../x'), 'paths must not contain ..'],
    [() => files.write('/no/f', 'x', { parents: true }), 'file does not exist'],
    [() => files.write('/d', 'x'), '/d was not a file'],
    [() => files.write('/d/f', 'x', { offset: 2 ** 40 }), 'more than 1 GiB beyond'],
    [() => files.cp('/e', '/d'), 'directory already has entry by that name'],
    [() => files.mv('/d', '/d/x'), 'into itself'],
    [() => files.mv('/e', '/d/f'), 'is a file'],
    [() => files.rm('/d'), 'use -r to remove directories'],
    [() => files.rm('/', { recursive: true }), 'cannot delete root'],
  ];
  for (const [command, words] of refusals) await expect(command()).rejects.toThrow(words);
  expect(await files.flush('/')).toEqual(before);
});

test('add --to-files and cp link content under its own CID', async () => {
  const { ipfs } = await setUp();
  const { cid } = await ipfs.add({ path: 'a.txt', content: 'added' }, toFiles('/'));
  await ipfs.files.cp(`/ipfs/${cid}`, '/b.txt');
  for (const path of ['/a.txt', '/b.txt']) expect((await ipfs.files.stat(path)).cid).toEqual(cid);
  const again = ipfs.add({ path: 'a.txt', content: 'other' }, toFiles('/'));
  await expect(again).rejects.toThrow('already has entry');
});

test('cp makes nothing public by putting it into a public name', async () => {
  const { ipfs, call } = await setUp();
  await ipfs.files.mkdir('/d');
  await call('PUT', '/v1/names/mfs', { cid: '@mfs', public: true });
  const { cid } = await ipfs.add('private');
  await expect(ipfs.files.cp(`/ipfs/${cid}`, '/d/f')).rejects.toThrow('is public');
});

test('a token for one name works on that name, and never by CID', async () => {
  const { agent, ipfs, clientOf, call, pinOf } = await setUp();
  const { tokens, owner } = agent.access;
  const clientWith = async (scope: 'read' | 'write') =>
    clientOf(
      (await tokens.create({ scope, name: null, only: 'app', ttlMs: null }, owner, 1000)).token,
    );
  const app = await clientWith('write');
  await ipfs.files.write('/secret', 'of another', create);
  const { cid } = await ipfs.files.stat('/secret');
  await app.files.write('/own', 'mine', create);
  await app.files.cp('/own', '/copy');
  const added = await app.add({ path: 'x', content: 'uploaded' }, toFiles('/added'));
  expect(pinOf(`${added.cid}`)).toBeNull();
  expect(await namesIn(app, '/')).toEqual(['added', 'copy', 'own']);
  expect((await call('GET', '/v1/names/app')).body.cid).toBe(`${await app.files.flush('/')}`);
  const beyond = [
    () => app.files.cp(`/ipfs/${cid}`, '/taken'),
    () => app.files.stat(`/ipfs/${cid}`),
    () => app.add('loose'),
    () => app.key.list(),
  ];
  for (const command of beyond) await expect(command()).rejects.toThrow('only the files of @app');
  await expect(app.files.cp('@mfs/secret', '/taken')).rejects.toThrow();
  const reader = await clientWith('read');
  expect(await text(reader.files.read('/own'))).toBe('mine');
  await expect(reader.files.rm('/own')).rejects.toThrow('scope');
});

test('forced commands on one path all succeed when they run together', async () => {
  const { files } = (await setUp()).ipfs;
  const forced: object = { force: true };
  for (const name of ['a', 'b', 'c', 'f']) await files.write(`/${name}`, name, create);
  await Promise.all(['/a', '/b', '/c'].map((from) => files.cp(from, '/f', forced)));
  await Promise.all([1, 2, 3].map(() => files.rm('/f', forced)));
  await expect(files.stat('/f')).rejects.toThrow('file does not exist');
});

test('a token for one name is told that a command is not served', async () => {
  const { call, rpcPort } = await setUp();
  const { body } = await call('POST', '/v1/api-tokens', { scope: 'write', only: 'app' });
  const url = `http://127.0.0.1:${rpcPort}`;
  const headers = { authorization: `Bearer ${body.token}` };
  const answer = await fetch(`${url}/api/v0/files/chmod?arg=644`, { method: 'POST', headers });
  expect(await answer.text()).toContain('has no POST /api/v0/files/chmod');
});

test('a write takes the raw-leaves=false that aioipfs always sends', async () => {
  const { files } = (await setUp()).ipfs;
  await files.write('/plain', 'text', { create: true, rawLeaves: false });
  expect(await files.stat('/plain')).toMatchObject({ size: 4 });
});
