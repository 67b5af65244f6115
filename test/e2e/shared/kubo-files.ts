/** kubo's `files` and `name` commands on real agents: what they delete, and what stays private. */
import { text } from 'node:stream/consumers';
import { create } from 'kubo-rpc-client';
import { expect, test } from 'vitest';
import { until } from '../ask.ts';
import { cluster, gatewayPorts, kuboPorts, names } from './cluster.ts';

const [gateway] = gatewayPorts;

const clientOf = (name: string) =>
  create({
    url: `http://127.0.0.1:${kuboPorts[names.indexOf(name)]}`,
    headers: { authorization: `Bearer ${cluster.token(name)}` },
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
