/** Healthy peers whose connection is torn off: both sides redial, and nobody is taken for dead. */
import { createServer, connect as dialTcp, type Server, type Socket } from 'node:net';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { reportTiming } from '../../../timing.ts';
import { type Cluster, createCluster, type Node, peerOf, until } from './cluster.ts';

let cluster: Cluster;
let proxy: Server;
const sockets = new Set<Socket>();
beforeEach(() => {
  cluster = createCluster();
});
afterEach(async () => {
  for (const socket of sockets) socket.destroy();
  proxy.close();
  await cluster.stop();
});

/** A TCP proxy before `node`; answers the address to dial instead. */
async function proxied(node: Node): Promise<string> {
  const address = node.mesh.addresses()[0] ?? '';
  const port = Number(/\/tcp\/(\d+)/.exec(address)?.[1]);
  proxy = createServer((incoming) => {
    const outgoing = dialTcp({ port, host: '127.0.0.1' });
    for (const socket of [incoming, outgoing]) {
      sockets.add(socket);
      socket.on('close', () => sockets.delete(socket));
      socket.on('error', () => socket.destroy());
    }
    incoming.pipe(outgoing).pipe(incoming);
  });
  await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve));
  const bound = proxy.address();
  const proxyPort = bound !== null && typeof bound === 'object' ? bound.port : 0;
  return address.replace(`/tcp/${port}`, `/tcp/${proxyPort}`);
}

test('a reset of a healthy link is closed and opened again, without a failed redial', async () => {
  const a = await cluster.node();
  const b = await cluster.node();
  const throughProxy = { ...peerOf(b), addresses: [await proxied(b)] };
  a.mesh.setPeers([peerOf(a), throughProxy]);
  b.mesh.setPeers([peerOf(b), { ...peerOf(a), addresses: [] }]);
  await until(() => [a, b].every(({ links }) => links.at(-1)?.change === 'opened'));
  // Only now, so that the first connection went through the proxy.
  b.mesh.setPeers([peerOf(b), peerOf(a)]);
  a.links.length = 0;
  a.listening.length = 0;
  b.links.length = 0;
  const tornMs = performance.now();
  for (const socket of sockets) socket.resetAndDestroy();
  await until(() => a.links.length >= 2 && b.links.length >= 2);
  console.info(`back after ${Math.round(performance.now() - tornMs)} ms`);
  expect(a.links.map(({ change }) => change)).toEqual(['closed', 'opened']);
  expect(b.links.map(({ change }) => change)).toEqual(['closed', 'opened']);
  expect(a.listening).toEqual([b.mesh.peerId]);
  for (const [from, to] of [
    [a, b],
    [b, a],
  ] as const) {
    const body = Buffer.from('x');
    const echo = await from.mesh.request(to.mesh.peerId, 'echo', body, { timeoutMs: 30_000 });
    expect(Buffer.from(echo).toString()).toBe('x');
  }
});

test('stopping with open links is reported as closed on the other side', async () => {
  const a = await cluster.node();
  const b = await cluster.node();
  const throughProxy = { ...peerOf(b), addresses: [await proxied(b)] };
  a.mesh.setPeers([peerOf(a), throughProxy]);
  await until(() => a.mesh.links()[0]?.connected === true);
  await a.mesh.request(b.mesh.peerId, 'echo', Buffer.from('x'), { timeoutMs: 30_000 });
  const startedMs = performance.now();
  await b.mesh.stop();
  const tookMs = performance.now() - startedMs;
  console.info(`stopped in ${Math.round(tookMs)} ms`);
  reportTiming('mesh: stop with open links', tookMs);
  await until(() => a.links.some(({ change }) => change === 'closed'));
});
