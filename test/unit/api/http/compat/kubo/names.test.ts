/** kubo's `key` and `name` commands, as its JavaScript client sends them. */

import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { afterAll, expect, test } from 'vitest';
import { currentRecordOf } from '#cluster/catalog/names/names.ts';
import { verifyRecord } from '#content/ipns/records.ts';
import { localRead } from '#files/pins/api.ts';
import { createEnginePlace } from '../../../../content/engine-fixture.ts';
import { asMaster } from '../../../../files/names/masters.ts';
import { useRpc } from './rpc.ts';

const place = await createEnginePlace();
afterAll(() => place.close());
const rpcOf = useRpc((await place.openHere('names')).engine);

async function setUp() {
  const node = await rpcOf();
  const { agent, ipfs } = node;
  const { rounds } = asMaster(node);
  /** The value of the record that the nodes hand to their kubos. */
  async function announced(): Promise<string[]> {
    const { value } = await agent.query('names.withIpns', {}, localRead);
    const records = value.flatMap((name) => currentRecordOf(name, Date.now()) ?? []);
    const read = records.map(({ id, base64 }) => verifyRecord(id, Buffer.from(base64, 'base64')));
    return (await Promise.all(read)).map((record) => record.value);
  }
  const resolved = async (name: string) =>
    (await Readable.from(ipfs.name.resolve(name)).toArray())[0];
  return { ...node, rounds, announced, resolved, cid: (await ipfs.add('first')).cid };
}

test('a published record is signed and resolves, and its content stays private', async () => {
  const { agent, ipfs, cid, call, announced, resolved } = await setUp();
  const key = await ipfs.key.gen('blog');
  expect(await ipfs.key.list()).toEqual([key]);
  await expect(resolved(key.id)).rejects.toThrow('could not resolve name');
  const value = `/ipfs/${cid}`;
  expect(await ipfs.name.publish(value, { key: 'blog' })).toEqual({ name: key.id, value });
  expect(await resolved(`/ipns/${key.id}/x`)).toBe(`${value}/x`);
  expect(await announced()).toEqual([`/ipfs/${cid.toV1()}`]);
  expect((await call('GET', '/v1/names/blog')).body).toMatchObject({ public: false });
  expect(await agent.pinset.published.has(`${cid.toV1()}`)).toBe(false);
});

test('self is made by its first use, and a later move is not announced', async () => {
  const { ipfs, cid, set, rounds, announced, resolved } = await setUp();
  const { name } = await ipfs.name.publish(`${cid}`);
  expect(await ipfs.key.list()).toEqual([{ name: 'self', id: name }]);
  await set('self', `${(await ipfs.add('second')).cid}`);
  await rounds().sign();
  expect(await announced()).toEqual([]);
  expect(await resolved(name)).toBe(`/ipfs/${cid}`);
});

test('a worker publishes a path by the IPNS name, and a master signs it', async () => {
  const { agent, ipfs, rounds, announced } = await setUp();
  const { id } = await ipfs.key.gen('blog');
  await ipfs.files.write('/d/f', 'inner', { create: true, parents: true });
  Object.assign(agent, { role: 'worker' });
  await expect(ipfs.key.gen('other')).rejects.toThrow('only a master');
  await ipfs.name.publish(`/ipfs/${await ipfs.files.flush('/')}/d`, { key: id });
  Object.assign(agent, { role: 'master' });
  await rounds().sign();
  expect(await announced()).toEqual([`/ipfs/${await ipfs.files.flush('/d')}`]);
});

test('a public name, an unknown key and a second key are refused', async () => {
  const { ipfs, cid, call } = await setUp();
  await ipfs.key.gen('site');
  const { body } = await call('PUT', '/v1/names/site', { cid: '@site', public: true });
  await expect(ipfs.name.publish(`${cid}`, { key: 'site' })).rejects.toThrow('is public');
  expect((await call('GET', '/v1/names/site')).body.cid).toBe(body.cid);
  await expect(ipfs.name.publish(`${cid}`, { key: 'none' })).rejects.toThrow('no key by the given');
  await expect(ipfs.key.gen('site')).rejects.toThrow("key with name 'site' already exists");
  await expect(ipfs.key.gen('My_Key')).rejects.toThrow('lower-case letters');
  await expect(ipfs.key.gen('mfs')).rejects.toThrow('cannot create key');
});

test('a path under /ipns/ reads what was published, and no later version', async () => {
  const { ipfs, cid, set } = await setUp();
  const path = `/ipns/${(await ipfs.key.gen('blog')).id}`;
  await expect(text(ipfs.cat(path))).rejects.toThrow('could not resolve name');
  await ipfs.name.publish(`${cid}`, { key: 'blog' });
  await set('blog', `${(await ipfs.add('second')).cid}`);
  expect(await text(ipfs.cat(path))).toBe('first');
  expect(await text(ipfs.get(path))).toContain('first');
  expect(await ipfs.resolve(path)).toBe(`/ipfs/${cid}`);
  expect(`${await ipfs.pin.add(path)}`).toBe(`${cid}`);
  await ipfs.files.cp(path, '/copy');
  expect(await text(ipfs.files.read('/copy'))).toBe('first');
});

test('a renamed key keeps its record, and a removed one is not made again', async () => {
  const { ipfs, cid, rounds, announced, resolved } = await setUp();
  const { id } = await ipfs.key.gen('blog');
  await ipfs.name.publish(`${cid}`, { key: 'blog' });
  expect(await ipfs.key.rename('blog', 'diary')).toEqual({
    was: 'blog',
    now: 'diary',
    id,
    overwrite: false,
  });
  await rounds().sign();
  expect(await ipfs.key.list()).toEqual([{ name: 'diary', id }]);
  expect(await resolved(id)).toBe(`/ipfs/${cid}`);
  expect(await announced()).toEqual([`/ipfs/${cid.toV1()}`]);
  await ipfs.key.gen('blog');
  await expect(ipfs.key.rename('diary', 'blog')).rejects.toThrow('already exists');
  const forced: object = { force: true };
  expect(await ipfs.key.rename('diary', 'blog', forced)).toMatchObject({ id, overwrite: true });
  expect(await ipfs.key.rm('blog')).toEqual({ name: 'blog', id });
  await rounds().sign();
  expect([await ipfs.key.list(), await announced()]).toEqual([[], []]);
});

test('self and the key of a public name stay where they are', async () => {
  const { ipfs, call } = await setUp();
  const keys = [await ipfs.key.gen('other'), await ipfs.key.gen('site')];
  await call('PUT', '/v1/names/site', { cid: '@site', public: true });
  await expect(ipfs.key.rm('site')).rejects.toThrow('is public');
  await expect(ipfs.key.rename('site', 'new')).rejects.toThrow('is public');
  await expect(ipfs.key.rename('other', 'site')).rejects.toThrow('is public');
  await expect(ipfs.key.rename('other', 'mfs')).rejects.toThrow('cannot overwrite');
  await expect(ipfs.key.rm('self')).rejects.toThrow('cannot remove');
  await expect(ipfs.key.rm('none')).rejects.toThrow('no key named none');
  expect(await ipfs.key.list()).toEqual(keys);
  expect((await call('GET', '/v1/names/new')).status).toBe(404);
});
