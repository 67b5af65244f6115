/** Connections that come and go: duplicates, churn, strangers. */

import { once } from 'node:events';
import { connect } from 'node:net';
import { generateKeyPair } from '@libp2p/crypto/keys';
import { multiaddr } from '@multiformats/multiaddr';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { encodeGossip } from '#base/wire/cluster/gossip.ts';
import { onlyNetworkKey } from '#base/wire/trust/network-key.ts';
import { createHost, type Host } from '#cluster/mesh/host.ts';
import { type Cluster, createCluster, peerOf, testKey, until } from './cluster.ts';
import { loseNextConnect, onCard, silentAddresses, silentNetwork } from './network.ts';

let cluster: Cluster;
const hosts: Host[] = [];
beforeEach(() => {
  cluster = createCluster();
});
afterEach(async () => {
  await Promise.all(hosts.splice(0).map((host) => host.stop()));
  await cluster.stop();
});

/** A peer of the network that speaks none of our protocols. */
async function stranger(...listen: string[]): Promise<Host> {
  const privateKey = await generateKeyPair('Ed25519');
  const keys = onlyNetworkKey(testKey);
  const host = await createHost({ privateKey, listen, announce: [], networkKeys: () => keys });
  hosts.push(host);
  await host.start();
  return host;
}

test('two nodes that dial each other at once end with a link and report it once', async () => {
  for (let round = 0; round < 5; round++) {
    const a = await cluster.node();
    const b = await cluster.node();
    const dial = (from: typeof a, to: typeof a) =>
      from.mesh.dial(to.mesh.addresses()[0] ?? '', { timeoutMs: 30_000 });
    await Promise.all([dial(a, b), dial(b, a)]);
    a.mesh.setPeers([peerOf(a), peerOf(b)]);
    b.mesh.setPeers([peerOf(a), peerOf(b)]);
    a.mesh.send(b.mesh.peerId, Buffer.from('to b'));
    b.mesh.send(a.mesh.peerId, Buffer.from('to a'));
    await until(() => a.frames.length === 1 && b.frames.length === 1);
    expect(a.links.map(({ change }) => change)).toEqual(['opened']);
    expect(b.links.map(({ change }) => change)).toEqual(['opened']);
  }
});

test('closing a surplus connection is not a closed link; closing the last one is', async () => {
  const node = await cluster.node();
  const host = await stranger();
  const target = multiaddr(node.mesh.addresses()[0] ?? '');
  const first = await host.dial(target);
  const second = await host.dial(target, { force: true });
  await until(() => node.mesh.stats().connections === 2);
  await first.close();
  await until(() => node.mesh.stats().connections === 1);
  expect(node.links.map(({ change }) => change)).toEqual(['opened']);
  await second.close();
  await until(() => node.links.length === 2);
  expect(node.links.map(({ change }) => change)).toEqual(['opened', 'closed']);
});

test('200 connects and disconnects leave no connection, stream or line behind', async () => {
  const node = await cluster.node();
  const host = await stranger();
  const target = multiaddr(node.mesh.addresses()[0] ?? '');
  for (let cycle = 0; cycle < 200; cycle++) {
    const connection = await host.dial(target, { force: true });
    if (cycle % 2) await connection.close();
    else connection.abort(new Error('torn off'));
    await until(() => node.links.length === 2 * (cycle + 1));
  }
  expect(node.mesh.stats()).toMatchObject({ connections: 0, streams: 0, peers_connected: 0 });
  expect(node.links.filter(({ change }) => change === 'closed')).toHaveLength(200);
});

test('garbage on our protocols ends the stream and nothing else', async () => {
  const node = await cluster.node();
  const host = await stranger();
  const connection = await host.dial(multiaddr(node.mesh.addresses()[0] ?? ''));
  for (const protocol of ['frame', 'call', 'bytes']) {
    for (const garbage of [
      Buffer.from('ffffffff00', 'hex'),
      Buffer.from('0000000401020304', 'hex'),
      Buffer.alloc(100_000, 0),
    ]) {
      const stream = await connection.newStream(`/bellwether/${protocol}/1`);
      let over = false;
      stream.addEventListener('close', () => {
        over = true;
      });
      stream.send(garbage);
      if (!over) stream.abort(new Error('enough'));
    }
  }
  expect(connection.status).toBe('open');
  expect(node.mesh.links()[0]?.connected).toBe(true);
});

test('gossip that is garbage, of an unknown topic or said before changes nothing', async () => {
  const node = await cluster.node();
  const host = await stranger();
  const { pubsub } = host.services;
  const topic = '/bellwether/1/health';
  let captured: Uint8Array | null = null;
  pubsub.addEventListener('message', ({ detail }) => {
    captured = detail.data;
  });
  pubsub.subscribe(topic);
  await host.dial(multiaddr(node.mesh.addresses()[0] ?? ''));
  await until(() => pubsub.getSubscribers(topic).length === 1);
  const said = encodeGossip('health', { type: 'health', score: 7, reasons: [] });
  await until(() => {
    if (captured === null) void node.mesh.publish('health', said);
    return captured !== null;
  });
  const { gossip_refused_total: before = 0 } = node.mesh.stats();
  await pubsub.publish(topic, captured ?? said);
  await pubsub.publish(topic, Buffer.from('garbage'));
  await until(() => (node.mesh.stats().gossip_refused_total ?? 0) > before);
  await pubsub.publish('/bellwether/1/secrets', said);
  expect(node.gossip).toEqual([]);
  expect(node.mesh.stats()).toMatchObject({ gossip_records: 1, gossip_delivered_total: 0 });
});

test.each(['is stopped', 'is killed'])(
  'who %s after a day leaves its place in the gossip mesh to others',
  async (how) => {
    const stays = await stranger('/ip4/127.0.0.1/tcp/0');
    const leaves = await stranger();
    const topic = '/bellwether/1/health';
    for (const { services } of [stays, leaves]) services.pubsub.subscribe(topic);
    const connection = await leaves.dial(stays.getMultiaddrs());
    await until(() => stays.services.pubsub.getSubscribers(topic).length === 1);
    const tomorrowMs = Date.now() + 86_400_000;
    const today = vi.spyOn(Date, 'now').mockReturnValue(tomorrowMs);
    try {
      if (how === 'is killed') connection.abort(new Error('killed'));
      else await leaves.stop();
      await until(() => stays.getConnections().length === 0);
      await until(() => stays.services.pubsub.getPeers().length === 0, 5000);
    } finally {
      today.mockRestore();
    }
  },
);

test('small messages get no window update each, and a stream outlasts its window', async () => {
  const [sender, receiver] = [await stranger(), await stranger('/ip4/127.0.0.1/tcp/0')];
  let received = 0;
  await receiver.handle('/sink', (stream) =>
    stream.addEventListener('message', ({ data }) => {
      received += data.byteLength;
    }),
  );
  const stream = await sender.dialProtocol(receiver.getMultiaddrs(), '/sink');
  const updates = vi.spyOn(stream as never as { handleWindowUpdate(): void }, 'handleWindowUpdate');
  for (let sent = 0; sent < 1000; sent++)
    if (!stream.send(new Uint8Array(1000))) await once(stream as never, 'drain');
  await until(() => received === 1_000_000);
  expect(updates.mock.calls.length).toBeLessThan(10);
});

test('a taken port is one clear error', async () => {
  const node = await cluster.node();
  const [address = ''] = node.mesh.addresses();
  const listen = [address.replace(/\/p2p\/.*/, '')];
  await expect(cluster.node({}, { listen })).rejects.toMatchObject({
    code: 'port-in-use',
    message: `port ${address.split('/')[4]} of 127.0.0.1 is in use; give another one with --mesh-port`,
  });
});

test('an address that the machine lacks is one clear error', async () => {
  const listen = ['/ip4/192.0.2.1/tcp/4101'];
  await expect(cluster.node({}, { listen })).rejects.toMatchObject({
    message: 'meshHost is 192.0.2.1, but this machine has no such address now',
  });
});

test('a wrong network key is reported on both sides, and a port scan is not', async () => {
  const node = await cluster.node();
  const other = await cluster.node({}, { networkKey: '2e'.repeat(32) });
  const address = node.mesh.addresses()[0] ?? '';
  const port = Number(/tcp\/(\d+)/.exec(address)?.[1]);
  const knock = connect({ host: '127.0.0.1', port });
  await once(knock, 'connect');
  knock.destroy();
  await once(knock, 'close');
  await expect(other.mesh.dial(address, { timeoutMs: 8000 })).rejects.toMatchObject({
    code: 'network-key-mismatch',
  });
  await until(() => node.failed.length > 0);
  expect(node.failed).toEqual([expect.stringContaining('/ip4/127.0.0.1/tcp/')]);
  const friend = await cluster.node();
  await friend.mesh.dial(address, { timeoutMs: 30_000 });
  await friend.mesh.stop();
  await until(() => node.mesh.links().every(({ connected }) => !connected));
  expect(node.failed).toHaveLength(1);
});

test('a public address of the network card is announced, unless one is configured', async () => {
  const card = onCard('5.9.0.1');
  try {
    const listen = ['/ip4/0.0.0.0/tcp/0'];
    const { mesh } = await cluster.node({}, { listen });
    expect(mesh.addresses()).toEqual([
      expect.stringMatching(`^/ip4/5\\.9\\.0\\.1/tcp/\\d+/p2p/${mesh.peerId}$`),
    ]);
    const announce = ['/dns4/a.example/tcp/4101'];
    const { mesh: behindNat } = await cluster.node({}, { listen, announce });
    expect(behindNat.addresses()).toEqual([`${announce}/p2p/${behindNat.peerId}`]);
  } finally {
    card.mockRestore();
  }
});

test("silent addresses of a peer don't keep a dial from the one that answers", async () => {
  const network = silentNetwork();
  try {
    const a = await cluster.node();
    const b = await cluster.node();
    const known = peerOf(b);
    a.mesh.setPeers([peerOf(a), { ...known, addresses: [...silentAddresses, ...known.addresses] }]);
    await until(() => b.links.length > 0, 10_000);
  } finally {
    network.mockRestore();
  }
});

test('a lost request to connect is repeated, and taken for no other network key', async () => {
  const [a, b] = [await cluster.node(), await cluster.node()];
  const network = loseNextConnect();
  const found = a.mesh.dial(b.mesh.addresses()[0] ?? '', { timeoutMs: 30_000 });
  expect(await found.finally(() => network.mockRestore())).toBe(b.mesh.peerId);
});

test('an address that stays silent is given up early: the others of a join token wait for it', async () => {
  const network = silentNetwork();
  try {
    const { mesh } = await cluster.node();
    const dialled = mesh.dial(silentAddresses[0] ?? '', { timeoutMs: 8000 });
    await expect(dialled).rejects.toMatchObject({ code: 'unavailable' });
    expect(network).toHaveBeenCalledTimes(2);
  } finally {
    network.mockRestore();
  }
});

test('an address of another machine that is an own one here is not dialled', async () => {
  const node = await cluster.node();
  const gone = await cluster.node();
  const known = peerOf(gone);
  await gone.mesh.stop();
  // Everybody listens on loopback, or a bridge of containers, by the same address.
  const [own = ''] = node.mesh.addresses();
  const same = own.replace(/\/p2p\/.*/, `/p2p/${known.peerId}`);
  node.mesh.setPeers([peerOf(node), { ...known, addresses: [same, ...known.addresses] }]);
  await until(() => node.links.filter(({ change }) => change === 'redial-failed').length >= 2);
  expect(node.failed).toEqual([]);
});
