/** kubo's commands on real agents: what they delete, and what stays private. */
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { create } from 'kubo-rpc-client';
import { expect, test } from 'vitest';
import { until } from '../ask.ts';
import { jsonOf, runCommand } from '../command.ts';
import { fetchAsOwner } from '../owner.ts';
import { cluster, gatewayPorts, kuboPorts, names } from './cluster.ts';

const [gateway] = gatewayPorts;

const deadline = { timeout: 60_000, interval: 100 };
const all = <T>(items: AsyncIterable<T>): Promise<T[]> => Readable.from(items).toArray();

const clientOf = (name: string, token = cluster.token(name)) =>
  create({
    url: `http://127.0.0.1:${kuboPorts[names.indexOf(name)]}`,
    headers: { authorization: `Bearer ${token}` },
  });

test('files are the same on every node, and publishing their record opens none', async () => {
  const master = clientOf('master-1');
  const worker = clientOf('worker-1');
  // A name can be edited once the node knows the release of each member.
  for (const [at, { files }] of [master, worker].entries()) {
    const made = () =>
      files.mkdir(`/d${at}`, { parents: true }).then(
        () => true,
        () => null,
      );
    await until('a folder is made', made, { deadlineMs: 60_000 });
  }
  for (const path of ['/d0/kept', '/d0/gone'])
    await master.files.write(path, path, { create: true });
  await worker.files.rm('/d0/gone');
  await expect(master.files.stat('/d0/gone')).rejects.toThrow('file does not exist');
  expect(await text(worker.files.read('/d0/kept'))).toBe('/d0/kept');

  const root = await master.files.flush('/');
  const { id } = await master.key.gen('blog');
  expect(await worker.name.publish(`/ipfs/${root}`, { key: 'blog' })).toMatchObject({ name: id });
  for await (const path of master.name.resolve(id)) expect(path).toBe(`/ipfs/${root}`);
  for (const top of [`/ipfs/${root}`, `/ipns/${id}`, '/ipns/blog'])
    expect((await fetch(`http://127.0.0.1:${gateway}${top}/d0/kept`)).status, top).toBe(404);
}, 120_000);

test('block rm, key rm and repo gc need their scopes, and leave all that is pinned', async () => {
  const { url, data } = cluster.node('master-1');
  async function clientWith(scope: string) {
    const words = ['api-token', 'create', '--scope', scope, '--json', '--data', data];
    const { token } = jsonOf<{ token: string }>(await runCommand(cluster.program, words));
    return clientOf('master-1', token);
  }
  const [reader, writer] = await Promise.all([clientWith('read'), clientWith('write')]);
  const admin = clientOf('worker-1');
  const put = (content: string) => writer.block.put(Buffer.from(content));
  const [loose, shared, named, upload] = await Promise.all([
    put('loose'),
    put('shared'),
    writer.block.put(Buffer.from('named'), { pin: true }),
    put('upload'),
  ]);
  const { cid: root } = await writer.add({ path: 'd/f', content: 'shared' }, { cidVersion: 1 });
  await writer.key.gen('old');
  await writer.name.publish(`${named}`, { key: 'old' });
  await writer.pin.rm(named);

  await expect(all(reader.block.rm(loose))).rejects.toThrow('scope');
  await expect(all(writer.repo.gc())).rejects.toThrow('admin');
  await expect(writer.key.rm('old')).rejects.toThrow('admin');
  await expect(writer.key.rename('old', 'new')).rejects.toThrow('admin');

  const removal = async (cid: typeof root) =>
    (await all(writer.block.rm(cid)))[0]?.error?.message ?? 'removed';
  await expect.poll(() => removal(loose), deadline).toBe('removed');
  expect(await removal(shared)).toBe('removed');
  for (const cid of [root, shared, named]) expect(await removal(cid)).toMatch(/^pinned/);
  expect((await fetchAsOwner(`${url}/v1/pins/${loose}`)).status).toBe(404);
  await admin.key.rename('old', 'new');
  await admin.key.rm('new');
  await all(admin.repo.gc());

  for (const { cat } of [admin, reader]) {
    expect(await text(cat(`${root}/f`))).toBe('shared');
    expect(await text(cat(upload))).toBe('upload');
  }
  for (const name of ['old', 'new'])
    expect(await (await fetchAsOwner(`${url}/v1/content/@${name}`)).text()).toBe('named');
  const asked = {
    method: 'POST',
    headers: { authorization: `Bearer ${cluster.token('master-1')}` },
  };
  const verify = async () =>
    (await fetch(`http://127.0.0.1:${kuboPorts[0]}/api/v0/pin/verify?verbose`, asked)).text();
  await expect.poll(verify, deadline).toContain(`{"Cid":"${root}","Ok":true}`);
}, 120_000);

test('key rename --force replaces only the key of a private name, and no content', async () => {
  const { url, data } = cluster.node('master-1');
  const cli = (...words: string[]) =>
    runCommand(cluster.program, [...words, '--json', '--data', data]);
  const { token } = jsonOf<{ token: string }>(await cli('api-token', 'create', '--scope', 'write'));
  const writer = clientOf('master-1', token);
  const admin = clientOf('master-1');
  async function publish(key: string): Promise<{ id: string; cid: string }> {
    const { cid } = await writer.add(`content of ${key}`, { cidVersion: 1 });
    const { id } = await writer.key.gen(key);
    await writer.name.publish(`${cid}`, { key });
    await writer.pin.rm(cid);
    return { id, cid: `${cid}` };
  }
  const giver = await publish('giver');
  const taker = await publish('taker');
  const open = await publish('open');
  expect(await cli('name', 'set', 'open', open.cid, '--public')).toMatchObject({ exit: 0 });
  const keyNames = ['giver', 'taker', 'open'];
  async function idsOnWorker(): Promise<(string | undefined)[]> {
    const keys = await clientOf('worker-1').key.list();
    return keyNames.map((name) => keys.find((key) => key.name === name)?.id);
  }

  // The client passes on options that its types lack.
  const forced: object = { force: true };
  await expect(admin.key.rename('giver', 'taker')).rejects.toThrow('--force');
  await expect(writer.key.rename('giver', 'taker', forced)).rejects.toThrow('admin');
  await expect(admin.key.rename('giver', 'open', forced)).rejects.toThrow('is public');
  await expect(admin.key.rename('open', 'taker', forced)).rejects.toThrow('is public');
  expect(await idsOnWorker()).toEqual([giver.id, taker.id, open.id]);

  const renamed = await admin.key.rename('giver', 'taker', forced);
  expect(renamed).toMatchObject({ id: giver.id, overwrite: true });
  expect(await idsOnWorker()).toEqual([undefined, giver.id, open.id]);
  await all(admin.repo.gc());
  for (const name of keyNames)
    expect(await (await fetchAsOwner(`${url}/v1/content/@${name}`)).text()).toBe(
      `content of ${name}`,
    );
  for (const { id } of [giver, taker])
    expect((await fetch(`http://127.0.0.1:${gateway}/ipns/${id}`)).status).toBe(404);
  expect(await cli('name', 'rm', 'open', '--delete-key')).toMatchObject({ exit: 0 });
}, 120_000);
