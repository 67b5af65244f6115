/** Two content hosts that can't dial each other, and a third that both have dialled. */
import { connect } from 'node:net';
import { generateKeyPair } from '@libp2p/crypto/keys';
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { expect, onTestFinished, test } from 'vitest';
import { onlyNetworkKey } from '#base/wire/trust/network-key.ts';
import { rawCode } from '#content/ipld/cid-text.ts';
import { createContentHost } from '#content/transfer/content-host.ts';
import { secureOutbound } from '#content/transfer/tls/handshake.ts';

const block = Buffer.alloc(1024 * 1024, 7);
const cid = CID.createV1(rawCode, await sha256.digest(block));
const networkKeys = () => onlyNetworkKey('ef'.repeat(32));
const nowhere: string[] = [];

async function openHost() {
  const privateKey = await generateKeyPair('Ed25519');
  const store = { bytesOf: () => block.length, get: async () => block };
  const host = createContentHost(
    { store, onRefused: () => undefined },
    { privateKey, networkKeys, listen: ['/ip4/127.0.0.1/tcp/0'], announce: [] },
  );
  const senders: string[] = [];
  const ignore = () => undefined;
  const quiet = { onBytes: ignore, onPresence: ignore, onLink: ignore, onWantsLost: ignore };
  const handlers = {
    ...quiet,
    onSilent: ignore,
    onBlock: (from: string) => void senders.push(from),
  };
  await host.start({ handlers, onRequest: null, onPush: null });
  onTestFinished(host.stop);
  return { ...host, privateKey, senders };
}

type Host = Awaited<ReturnType<typeof openHost>>;

const admit = (host: Host, members: readonly Host[]) =>
  host.setMembers(
    members.map((one) => ({ peerId: one.peerId, addresses: one.addresses(), tls: true })),
  );

async function threeHosts() {
  const [hub, a, b] = [await openHost(), await openHost(), await openHost()];
  for (const host of [hub, a, b]) admit(host, [hub, a, b]);
  for (const host of [a, b]) await host.dial(hub.peerId, hub.addresses(), 10_000);
  await expect.poll(() => hub.connected(a.peerId) && hub.connected(b.peerId)).toBe(true);
  return { hub, a, b };
}

async function joined() {
  const hosts = await threeHosts();
  await hosts.a.dial(hosts.b.peerId, nowhere, 10_000);
  await expect.poll(() => hosts.b.isIndirect(hosts.a.peerId)).toBe(true);
  return hosts;
}

test('blocks pass the hub in both directions, within its send limit', async () => {
  const { hub, a, b } = await joined();
  hub.limit.set({ bytesPerSecond: 20_000_000, hosts: [a.peerId] });
  await a.send(b.peerId, [{ cid, kind: 'block' }]);
  await b.send(a.peerId, [{ cid, kind: 'block' }]);
  await expect.poll(() => [a.senders, b.senders]).toEqual([[b.peerId], [a.peerId]]);
  expect(hub.senders).toEqual([]);
  expect(hub.limit.rate()).toBeGreaterThan(0);
});

test('an unneeded link is closed once it is idle, and only by the host that dialled', async () => {
  const { hub, a, b } = await threeHosts();
  hub.closeIdle(0, () => true);
  b.closeIdle(0, () => false);
  b.closeIdle(3_600_000, () => true);
  a.closeIdle(0, () => true);
  await expect.poll(() => hub.connected(a.peerId)).toBe(false);
  await b.send(hub.peerId, [{ cid, kind: 'block' }]);
  await expect.poll(() => b.senders).toEqual([hub.peerId]);
});

test('a direct link replaces the circuit', async () => {
  const { hub, a, b } = await joined();
  await b.dial(a.peerId, a.addresses(), 10_000);
  await hub.stop();
  await expect.poll(() => a.connected(hub.peerId)).toBe(false);
  expect([a.connected(b.peerId), a.isIndirect(b.peerId)]).toEqual([true, false]);
});

test('the hub ends the circuit of a revoked member', async () => {
  const { hub, a, b } = await joined();
  admit(hub, [a]);
  await expect.poll(() => a.connected(b.peerId)).toBe(false);
  expect(a.connected(hub.peerId)).toBe(true);
});

test('a dial fails with its own cause if the hub does not reach the peer either', async () => {
  const { hub, a, b } = await threeHosts();
  await b.stop();
  await expect.poll(() => hub.connected(b.peerId)).toBe(false);
  await expect(a.dial(b.peerId, nowhere, 10_000)).rejects.toThrow('it has no valid address');
});

test('the hub closes a leg whose token it has not given out', async () => {
  const { hub, a } = await joined();
  const port = Number(hub.addresses()[0]?.split('/')[4]);
  const deps = { privateKey: a.privateKey, networkKeys, onRequest: null, onPush: null };
  const { socket } = await secureOutbound(deps, connect(port, '127.0.0.1'), true);
  socket.resume().write(Buffer.alloc(16));
  await expect.poll(() => socket.destroyed).toBe(true);
});

test('two members that ask at once are joined', async () => {
  const { a, b } = await threeHosts();
  await Promise.all([a.dial(b.peerId, nowhere, 10_000), b.dial(a.peerId, nowhere, 10_000)]);
  await a.send(b.peerId, [{ cid, kind: 'block' }]);
  await expect.poll(() => a.senders).toEqual([b.peerId]);
});

test('a hub joins two members whose links it has dialled itself', async () => {
  const [hub, a, b] = [await openHost(), await openHost(), await openHost()];
  for (const host of [hub, a, b]) admit(host, [hub, a, b]);
  for (const host of [a, b]) await hub.dial(host.peerId, host.addresses(), 10_000);
  await expect.poll(() => a.connected(hub.peerId) && b.connected(hub.peerId)).toBe(true);
  await a.dial(b.peerId, nowhere, 10_000);
  await a.send(b.peerId, [{ cid, kind: 'block' }]);
  await expect.poll(() => a.senders).toEqual([b.peerId]);
});
