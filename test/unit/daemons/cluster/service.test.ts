/** How ipfs-cluster-service is started, and a look at one whose list of pins can't be had. */
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { DaemonContext } from '#daemons/api.ts';
import type { Federation } from '#daemons/cluster/federation.ts';
import { createClusterServiceAdapter } from '#daemons/cluster/service.ts';
import { createDaemonClient } from '#daemons/daemon-client.ts';

const own = '12D3KooWMnwN53gXU9pFn23hx4g6T35fsNKVzEU6t6Hrqzwj8eNG';
const noKubo = 'could not get pinset from IPFS: connection refused';
const id = {
  id: own,
  addresses: [],
  cluster_peers: [own],
  version: '1.1.0',
  error: noKubo,
  ipfs: { addresses: null, error: 'connection refused' },
  peername: 'vm',
};

let parent: string;
beforeEach(() => {
  parent = mkdtempSync(join(tmpdir(), 'bellwether-service-'));
});
afterEach(() => rmSync(parent, { recursive: true }));

/** What `init` does: the settings come before the identity, and none are replaced unasked. */
async function init(_: readonly string[], env: Readonly<Record<string, string>>): Promise<string> {
  const { IPFS_CLUSTER_PATH: home = '' } = env;
  if (existsSync(join(home, 'service.json'))) throw new Error('Continue? [y/n]');
  mkdirSync(home, { recursive: true });
  writeFileSync(join(home, 'service.json'), '{}');
  writeFileSync(join(home, 'identity.json'), JSON.stringify({ id: own }));
  return '';
}

function prepare(run: DaemonContext['run'] = init, swarmHost = '0.0.0.0') {
  const announce = async () => ({ secret: 'f00d', peers: [] });
  const federation = { peerName: 'a', announce } as unknown as Federation;
  const place: DaemonContext = {
    options: {},
    folder: join(parent, 'home'),
    runFolder: parent,
    binary: 'ipfs-cluster-service',
    run,
    ports: { api: 9094, proxy: 9095, cluster: 9096, pinning: 9093 },
    endpointOf: () => ({ url: 'http://127.0.0.1:5001', authorization: null, tls: null }),
    peerIdOf: () => null,
  };
  const adapter = createClusterServiceAdapter({ federation, swarmHost });
  return adapter.prepare(place, new AbortController().signal);
}

test.each([
  ['0.0.0.0', '/ip4/0.0.0.0/tcp/9096'],
  ['::', '/ip4/0.0.0.0/tcp/9096,/ip6/::/tcp/9096'],
  ['::1', '/ip6/::1/tcp/9096'],
])('with the mesh on %s it listens on %s', async (host, address) => {
  expect((await prepare(init, host)).env.CLUSTER_LISTENMULTIADDRESS).toBe(address);
});

test('after an init that broke off the next one makes the folder', async () => {
  const onFullDisk: DaemonContext['run'] = async (_, { IPFS_CLUSTER_PATH: home = '' }) => {
    mkdirSync(home, { recursive: true });
    writeFileSync(join(home, 'service.json'), '');
    throw new Error('no space left on device');
  };
  await expect(prepare(onFullDisk)).rejects.toThrow('no space left');
  expect((await prepare()).args).toEqual(['daemon']);
});

test.each<[string, (response: ServerResponse) => void]>([
  ['fails because its kubo is away', (response) => response.writeHead(500).end(noKubo)],
  ['takes longer than a look may', () => undefined],
])('a list that %s is no silence of the daemon', async (_, answerPins) => {
  const server = createServer(({ url }, response) => {
    if (url === '/pins?local=true') answerPins(response);
    else response.end(JSON.stringify(id));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const endpoint = { url: `http://127.0.0.1:${port}`, authorization: null, tls: null };
  const client = createDaemonClient(endpoint);
  const adapter = createClusterServiceAdapter({
    federation: {} as Federation,
    swarmHost: '127.0.0.1',
  });
  const signal = AbortSignal.timeout(adapter.checkMsMax);
  const finding = await adapter.check(client, signal, null);
  expect(finding).toMatchObject({ ready: true, facts: { peer_count: 1, pins_count: null } });
  expect(finding.problems.map(({ code }) => code)).toContain('kubo-unreachable');
  await client.close();
  server.closeAllConnections();
  await once(server.close(), 'close');
});

async function findingWith(answer: (url: string, response: ServerResponse) => void, own = false) {
  const server = createServer(({ url = '' }, response) => answer(url, response));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const client = createDaemonClient({ url, authorization: null, tls: null });
  const adapter = createClusterServiceAdapter({ federation: {} as Federation, swarmHost: '::' });
  const context = own ? ({ folder: join(parent, 'home') } as DaemonContext) : null;
  return adapter.check(client, AbortSignal.timeout(20_000), context).finally(async () => {
    await client.close();
    server.close();
  });
}

test('a pin that kubo has lost is a problem', async () => {
  const pin = { cid: 'x', peer_map: { [own]: { status: 'unexpectedly_unpinned', error: '' } } };
  const { problems, facts } = await findingWith((url, response) =>
    response.end(`${JSON.stringify(url === '/id' ? id : pin)}\n`),
  );
  expect(problems.map(({ code }) => code)).toContain('pins-failed');
  expect(facts).toMatchObject({ consensus: null, cluster_name: null });
});

test('a managed service that refuses the credentials is not silent', async () => {
  await prepare();
  const finding = await findingWith((_, response) => response.writeHead(401).end(), true);
  expect(finding).toMatchObject({ ready: true, problems: [{ code: 'unauthorized' }] });
});
