/** The Pinning Service API's replace, on a cluster whose content comes from a gateway. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { CID } from 'multiformats/cid';
import { code as rawCode } from 'multiformats/codecs/raw';
import { sha256 } from 'multiformats/hashes/sha2';
import { expect, onTestFinished, test } from 'vitest';
import { createCluster } from './cluster.ts';
import { fetchAsOwner } from './owner.ts';
import { copiesWhere, pinOf } from './pins.ts';

const cidOf = async (text: string): Promise<string> =>
  CID.createV1(rawCode, await sha256.digest(Buffer.from(text))).toString();

test('replaced content outlasts a restart and a new leader, until its successor is verified', async () => {
  const old = await cidOf('old');
  const gateway = createServer(({ url = '' }, response) =>
    url.includes(old) ? response.end('old') : response.writeHead(404).end(),
  );
  await once(gateway.listen(0, '127.0.0.1'), 'listening');
  const closeGateway = (): void => gateway.close().closeAllConnections();
  onTestFinished(closeGateway);
  const gateways = [`http://127.0.0.1:${(gateway.address() as AddressInfo).port}`];
  const cluster = await createCluster({
    names: ['master-1', 'worker-1', 'worker-2'],
    configOf: () => ({ content: { gateways }, index: { enabled: false } }),
  });
  onTestFinished(cluster.stop);
  cluster.startAll();
  await cluster.voters(3);
  const { url } = cluster.node('worker-1');
  async function post(path: string, body: object | string): Promise<Record<string, string>> {
    const isFile = typeof body === 'string';
    const response = await fetch(`${url}${path}`, {
      method: 'POST',
      headers: {
        authorization: `Bearer ${cluster.token('worker-1')}`,
        'content-type': isFile ? 'application/octet-stream' : 'application/json',
      },
      body: isFile ? body : JSON.stringify(body),
    });
    expect(response.ok, await response.clone().text()).toBe(true);
    return (await response.json()) as Record<string, string>;
  }

  let { requestid } = await post('/pinning/pins', { cid: old });
  await copiesWhere(cluster, old, 'two or more', (on) => on.length >= 2);
  closeGateway();
  for (const text of ['between', 'new'])
    ({ requestid } = await post(`/pinning/pins/${requestid}`, { cid: await cidOf(text) }));
  for (const name of ['master-1', 'worker-2']) {
    await cluster.signal(name, 'SIGKILL');
    await cluster.leader();
    cluster.start(name);
    await cluster.voters(3);
  }
  await copiesWhere(cluster, old, 'two or more', (on) => on.length >= 2);
  expect(await (await fetchAsOwner(`${url}/v1/content/${old}`)).text()).toBe('old');

  expect((await post('/v1/content?name=new', 'new')).cid).toBe(await cidOf('new'));
  for (const cid of [old, await cidOf('between')])
    await expect
      .poll(async () => (await fetchAsOwner(`${url}/v1/pins/${cid}`)).status, { timeout: 60_000 })
      .toBe(404);
  expect(await pinOf(cluster, 'worker-1', await cidOf('new'))).not.toBeNull();
});
