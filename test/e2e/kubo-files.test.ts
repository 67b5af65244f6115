/** kubo's `files` and `name` commands on real agents: what they delete, and what stays private. */
import { text } from 'node:stream/consumers';
import { create } from 'kubo-rpc-client';
import { afterAll, expect, test } from 'vitest';
import { createCluster, freePorts, until } from './cluster.ts';

const names = ['master-1', 'worker-1'];
const [gateway = 0, ...rpcPorts] = await freePorts(1 + names.length);
const cluster = await createCluster({
  names,
  configOf: (name) => ({
    clusterApi: { proxyPort: rpcPorts[names.indexOf(name)] },
    ...(name === 'master-1' && { gateway: { port: gateway, host: '127.0.0.1' } }),
  }),
});
afterAll(() => cluster.stop());

const clientOf = (name: string) =>
  create({
    url: `http://127.0.0.1:${rpcPorts[names.indexOf(name)]}`,
    headers: { authorization: `Bearer ${cluster.token(name)}` },
  });

test('files are the same on every node, and publishing their record opens none', async () => {
  cluster.startAll();
  await cluster.leader();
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
