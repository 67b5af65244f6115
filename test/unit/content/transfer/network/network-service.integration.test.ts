/** The real process against providers on loopback that misbehave. It has no bootstrap peers. */
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { noise } from '@chainsafe/libp2p-noise';
import { yamux } from '@chainsafe/libp2p-yamux';
import type { Connection } from '@libp2p/interface';
import { tcp } from '@libp2p/tcp';
import { webSockets } from '@libp2p/websockets';
import { createLibp2p } from 'libp2p';
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { createNetworkService } from '#content/transfer/network/network-service.ts';
import { bitswapProtocol, blockMessage } from './block-message.ts';

const block = Buffer.from('the block');
const root = `${CID.createV1(0x55, await sha256.digest(block))}`;
const megabyte = Buffer.alloc(2 ** 20);
const peer = '/p2p/12D3KooWDQndwkhzkK1V6JQHNsuNuiAR111xtkHideshE5RyijS5';
let lastId = 0;

function serviceOf(allowPrivateAddresses: boolean, routers: string[] = []) {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-network-'));
  const service = createNetworkService({ dir, bootstrap: [], routers, allowPrivateAddresses });
  const atEnd = routers.length === 0 ? afterAll : onTestFinished;
  atEnd(() => service.stop().then(() => rmSync(dir, { recursive: true })));
  const fetchFrom = (...origins: string[]) =>
    service.call('block', { id: ++lastId, root, origins }, root);
  return { service, fetchFrom };
}
const open = serviceOf(true);
const guarded = serviceOf(false);

async function httpProvider(answer: RequestListener) {
  const server = createServer(answer);
  const seen = { connections: 0 };
  server.on('connection', () => {
    seen.connections += 1;
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const { port } = server.address() as AddressInfo;
  return {
    port,
    seen,
    url: `http://127.0.0.1:${port}`,
    address: `/ip4/127.0.0.1/tcp/${port}/http`,
  };
}

/** Calls `onWant` when a peer opens a Bitswap stream. */
async function bitswapProvider(onWant: (connection: Connection) => Promise<void>, scheme = '') {
  const libp2p = await createLibp2p({
    addresses: { listen: [`/ip4/127.0.0.1/tcp/0${scheme}`] },
    transports: [tcp(), webSockets()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
  });
  onTestFinished(() => libp2p.stop());
  // Its writes fail once it is disconnected.
  await libp2p.handle(bitswapProtocol, (_, connection) =>
    onWant(connection).catch(() => undefined),
  );
  return `${libp2p.getMultiaddrs()[0]}`;
}

async function sendBlock(connection: Connection, data: Uint8Array): Promise<void> {
  const stream = await connection.newStream(bitswapProtocol);
  stream.send(blockMessage({ prefix: Uint8Array.of(1, 0x55, 0x12, 32), data }));
  await stream.close();
}

test('HTTP providers that lie or send without end are named, and an honest one is used', async () => {
  const liar = await httpProvider((_, response) => response.end('another block'));
  const endless = await httpProvider((_, response) => {
    new Readable({
      read() {
        this.push(megabyte);
      },
    }).pipe(response);
  });
  const honest = await httpProvider((_, response) => response.end(block));
  const failing = open.fetchFrom(liar.address, endless.address);
  await expect(failing).rejects.toThrow('does not match its hash');
  await expect(failing).rejects.toThrow('more than 4194304 bytes');
  const { bytes, provider } = await open.fetchFrom(liar.address, endless.address, honest.address);
  expect([`${Buffer.from(bytes)}`, provider]).toEqual([
    `${block}`,
    `http://127.0.0.1:${honest.port}`,
  ]);
});

test('a wrong block answers no want', async () => {
  const mistaken = await bitswapProvider(async (connection) => {
    await sendBlock(connection, Buffer.from('another block'));
    await sendBlock(connection, block);
  });
  expect(Buffer.from((await open.fetchFrom(mistaken)).bytes)).toEqual(block);
});

test('a loopback address is not dialled, not even behind a name', async () => {
  const { port, seen } = await httpProvider((_, response) => response.end(block));
  for (const host of ['/ip4/127.0.0.1', '/dns4/localhost'])
    for (const kind of ['/http', peer, `/ws${peer}`, `/wss${peer}`])
      await expect(guarded.fetchFrom(`${host}/tcp/${port}${kind}`)).rejects.toThrow(
        'ipfsNetwork.allowPrivateAddresses',
      );
  expect(seen.connections).toBe(0);
});

test('a provider that asks for a pause gets it, unless that is too long', async () => {
  const times: number[] = [];
  const limited = await httpProvider((_, response) => {
    if (times.push(performance.now()) === 1) response.writeHead(429, { 'retry-after': '2' });
    response.end(block);
  });
  expect((await open.fetchFrom(limited.address)).provider).toBe(limited.url);
  expect(Math.max(...times) - Math.min(...times)).toBeGreaterThan(1900);
  const closed = await httpProvider((_, response) => {
    times.push(performance.now());
    response.writeHead(429, { 'retry-after': '600' }).end();
  });
  await expect(open.fetchFrom(closed.address)).rejects.toThrow(/asks to wait another \d+ s/);
  await expect(open.fetchFrom(closed.address)).rejects.toThrow('HTTP 429');
  expect(times).toHaveLength(3);
  const socket = `/ip4/127.0.0.1/tcp/${closed.port}/ws${peer}`;
  await expect(open.fetchFrom(socket)).rejects.toThrow('HTTP 429');
  await expect(open.fetchFrom(socket)).rejects.toThrow('asks to wait');
  expect(times).toHaveLength(4);
});

test('a router leads to a WebSocket, although its answer and another router never end', async () => {
  const address = await bitswapProvider((connection) => sendBlock(connection, block), '/ws');
  const [place, id] = address.split('/p2p/');
  const paths: unknown[] = [];
  const router = await httpProvider(({ url }, response) => {
    paths.push(url);
    response.writeHead(200, { 'content-type': 'application/x-ndjson' });
    response.write('{"ID":"Qm","Addrs":["/ip4/127.0.0.1/udp/1/quic-v1"]}\n'.repeat(20));
    response.write(`{"Schema":"new"}\n${JSON.stringify({ ID: id, Addrs: [place] })}\n`);
  });
  const stalling = await httpProvider(() => undefined);
  const { fetchFrom } = serviceOf(true, [stalling.url, `${router.url}/routing/v1/`]);
  expect((await fetchFrom()).provider).toBe(id);
  expect(paths).toEqual([`/routing/v1/providers/${root}`]);
});

test('routers that flood, redirect or name a private address are named, and lead nowhere', async () => {
  const inside = await httpProvider((_, response) => response.end(block));
  const answers: RequestListener[] = [
    (_, response) => response.end(`{"Providers":[{"ID":"Qm","Addrs":["${inside.address}"]}]}`),
    (_, response) => response.writeHead(302, { location: inside.url }).end(),
    (_, response) => response.write(Buffer.concat([megabyte, megabyte])),
    (_, response) => response.end('<html>'),
  ];
  const routers = await Promise.all(answers.map(httpProvider));
  const failing = serviceOf(
    false,
    routers.map(({ url }) => url),
  ).fetchFrom();
  for (const text of ['only private addresses', 'HTTP 302', 'more than 1048576 bytes', 'not JSON'])
    await expect(failing).rejects.toThrow(text);
  expect(inside.seen.connections).toBe(0);
});

test('without a router, the error for a CID that nobody has names the setting', async () => {
  await expect(open.fetchFrom()).rejects.toThrow(/^no provider was found.*ipfsNetwork\.routers$/);
});
