/** Where content hosts are, and how they reach each other. */
import { once } from 'node:events';
import { globSync, rmSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { generateKeyPair } from '@libp2p/crypto/keys';
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { encodeGossip } from '#base/wire/cluster/gossip.ts';
import { onlyNetworkKey } from '#base/wire/trust/network-key.ts';
import { type BlockKey, blockKey, rawCode } from '#content/ipld/cid-text.ts';
import type { BlockStore } from '#content/stores/block-store.ts';
import { type ContentHost, createContentHost } from '#content/transfer/content-host.ts';
import type { Want } from '#content/transfer/transport.ts';
import { bytesOf, entriesOf, readAll } from '../../../conformance/content.ts';
import { onCard, silentAddresses, silentNetwork } from '../../cluster/mesh/network.ts';
import { createEnginePlace, type EngineFixture, meet, whenAll } from '../engine-fixture.ts';

let place: EngineFixture;
beforeEach(async () => {
  place = await createEnginePlace();
});
afterEach(() => place.close());

/** A host without an engine. */
async function openHost(
  get: BlockStore['get'] = async () => new Uint8Array(),
  onBlock: (cid: CID) => void = () => undefined,
  onPresence: (cid: CID) => void = () => undefined,
): Promise<ContentHost> {
  const networkKeys = onlyNetworkKey('ef'.repeat(32));
  const host = createContentHost(
    {
      store: { bytesOf: () => 1024 * 1024, get } as unknown as BlockStore,
      onRefused: () => undefined,
    },
    {
      privateKey: await generateKeyPair('Ed25519'),
      listen: ['/ip4/127.0.0.1/tcp/0'],
      announce: [],
      networkKeys: () => networkKeys,
    },
  );
  const ignore = () => undefined;
  const handlers = {
    onBytes: ignore,
    onLink: ignore,
    onWantsLost: ignore,
    onSilent: ignore,
  };
  await host.start({
    handlers: {
      ...handlers,
      onBlock: (_, cid) => onBlock(cid),
      onPresence: (_, cid) => onPresence(cid),
    },
    onRequest: null,
    onPush: null,
  });
  return host;
}

/** An address that leads there until the bytes stand still, as those of a frozen machine do. */
async function relayTo(address: string) {
  const sockets: Socket[] = [];
  const [, , host, , port] = address.split('/');
  const server = createServer((from) => {
    const to = connect(Number(port), host);
    sockets.push(from, to);
    for (const socket of [from, to]) socket.on('error', () => undefined); // reset at the end
    from.pipe(to).pipe(from);
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  return {
    address: `/ip4/127.0.0.1/tcp/${(server.address() as AddressInfo).port}`,
    stop: () => {
      for (const socket of sockets) socket.unpipe().pause();
    },
    close: () => {
      for (const socket of sockets) socket.destroy();
      server.close();
    },
  };
}

test('the current public address of the network card is announced', async () => {
  const { engine } = await place.openHere('a', { listen: ['/ip4/0.0.0.0/tcp/0'] });
  for (const address of ['5.9.0.1', '5.9.0.2']) {
    const card = onCard(address);
    try {
      expect(engine.provider().addresses.join()).toContain(`/ip4/${address}/tcp/`);
    } finally {
      card.mockRestore();
    }
  }
});

test('a host does not dial itself at an address of another one', async () => {
  const source = await place.openHere('a');
  const item = await source.engine.add(entriesOf({ f: bytesOf(1, 10) }), () => undefined);
  const reader = await place.openHere('b');
  const host = source.engine.provider();
  const own = reader.engine.provider().addresses.map((address) => address.replace(/\/p2p\/.*/, ''));
  reader.engine.setProviders([{ ...host, addresses: own }]);
  const read = reader.engine.cat(item.cid, '', { timeoutMs: 500 });
  await expect(readAll(read)).rejects.toThrow(/1 other member known, 0 connected(?!; last dial)/);
});

test('content is fetched also where the first addresses of its host are silent', async () => {
  const network = silentNetwork();
  try {
    const source = await place.openHere('a');
    const item = await source.engine.add(entriesOf({ f: bytesOf(1, 10) }), () => undefined);
    const reader = await place.openHere('b');
    const { addresses, ...host } = source.engine.provider();
    source.engine.setProviders([reader.engine.provider()]);
    reader.engine.setProviders([{ ...host, addresses: [...silentAddresses, ...addresses] }]);
    const read = reader.engine.cat(item.cid, '', { timeoutMs: 10_000 });
    expect(await readAll(read)).toEqual(bytesOf(1, 10));
  } finally {
    network.mockRestore();
  }
});

test('a block that a provider has lost comes from the next one, at once', async () => {
  const tree = { f: bytesOf(1, 3_000_000) };
  const reader = await place.openHere('reader');
  const sources = [await place.openHere('a'), await place.openHere('b')];
  let cid = '';
  for (const { engine } of sources) {
    engine.setProviders([reader.engine.provider()]);
    ({ cid } = await engine.add(entriesOf(tree), () => undefined));
  }
  // Without its folder, the whole store would be reopened.
  const files = globSync(join(sources[0]?.dir ?? '', 'blocks/*/*.data'));
  expect(files).toHaveLength(3);
  for (const file of files) rmSync(file);
  reader.engine.setProviders(sources.map(({ engine }) => engine.provider()));
  // Sooner than a provider counts as silent.
  const read = await readAll(reader.engine.cat(cid, '', { timeoutMs: 10_000 }));
  expect(read.equals(tree.f)).toBe(true);
});

test('blocks are read as they go out', async () => {
  const bytes = new Map<BlockKey, Uint8Array>();
  const wants: Want[] = [];
  for (let i = 0; i < 64; i++) {
    const block = Buffer.alloc(1024 * 1024, i);
    const cid = CID.createV1(rawCode, await sha256.digest(block));
    bytes.set(blockKey(cid), block);
    wants.push({ cid, kind: 'block' });
  }
  let read = 0;
  let aheadMax = 0;
  const arrived = new Set<BlockKey>();
  const { promise: all, resolve } = Promise.withResolvers<void>();
  const source = await openHost(async (key) => {
    read += 1;
    aheadMax = Math.max(aheadMax, read - arrived.size);
    return bytes.get(key) ?? new Uint8Array();
  });
  const asker = await openHost(undefined, (cid) => {
    if (arrived.add(blockKey(cid)).size === wants.length) resolve();
  });
  source.setMembers([{ peerId: asker.peerId }]);
  asker.setMembers([{ peerId: source.peerId }]);
  await asker.dial(source.peerId, source.addresses(), 5000);
  await asker.send(source.peerId, wants);
  await all;
  expect(aheadMax).toBeLessThan(wants.length / 2);
  await Promise.all([source.stop(), asker.stop()]);
});

test('a slow block delays no answer to a question', async () => {
  const block = new Uint8Array(1);
  const slow = CID.createV1(rawCode, await sha256.digest(block));
  const other = CID.createV1(rawCode, await sha256.digest(new Uint8Array(2)));
  const reading = Promise.withResolvers<void>();
  const read = Promise.withResolvers<Uint8Array>();
  const source = await openHost(() => {
    reading.resolve();
    return read.promise;
  });
  const received: string[] = [];
  const asker = await openHost(
    undefined,
    (cid) => received.push(`block ${cid}`),
    (cid) => received.push(`answer ${cid}`),
  );
  source.setMembers([{ peerId: asker.peerId }]);
  asker.setMembers([{ peerId: source.peerId }]);
  await asker.dial(source.peerId, source.addresses(), 5000);
  await asker.send(source.peerId, [{ cid: slow, kind: 'block' }]);
  await reading.promise;
  await asker.send(source.peerId, [{ cid: other, kind: 'have' }]);
  await expect.poll(() => received).toContain(`answer ${other}`);
  read.resolve(block);
  await expect.poll(() => received).toContain(`block ${slow}`);
  await Promise.all([source.stop(), asker.stop()]);
});

test('a frozen machine keeps no others waiting', async () => {
  const block = new Uint8Array(1);
  const cid = CID.createV1(rawCode, await sha256.digest(block));
  const { promise: arrived, resolve } = Promise.withResolvers<void>();
  const [asker, living, still] = [
    await openHost(undefined, () => resolve()),
    await openHost(async () => block),
    await openHost(),
  ];
  for (const host of [living, still]) host.setMembers([{ peerId: asker.peerId }]);
  asker.setMembers([living, still].map(({ peerId }) => ({ peerId })));
  await asker.dial(living.peerId, living.addresses(), 5000);
  const link = await relayTo(still.addresses()[0] ?? '');
  await asker.dial(still.peerId, [link.address], 5000);
  link.stop();
  for (let i = 0; i < 100; i++) {
    void asker.send(still.peerId, [{ cid, kind: 'have' }]).catch(() => undefined);
    await nextTurn(); // or they would go out as one
  }
  void asker.send(living.peerId, [{ cid, kind: 'block' }]);
  await expect(arrived).resolves.toBeUndefined();
  link.close();
  await Promise.all([asker, living, still].map((host) => host.stop()));
});

test("a member's false addresses do not keep a node from the real content hosts", async () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  try {
    const source = await place.openHere('a');
    const item = await source.engine.add(entriesOf({ f: bytesOf(1, 10) }), () => undefined);
    const reader = await place.openHere('b');
    source.engine.setProviders([reader.engine.provider()]);
    const { addresses, ...host } = source.engine.provider();
    const madeUp = ['/x', '/ip6/::ffff:999.1.1.1/tcp/1', '/ip4/5.5.5.5/tcp/1/p2p/x'];
    const real = { ...host, addresses: [...madeUp, ...addresses] };
    reader.engine.setProviders([{ peerId: 'x', addresses: madeUp }, real]);
    vi.advanceTimersByTime(60_000);
    const read = reader.engine.cat(item.cid, '', { timeoutMs: 10_000 });
    expect(await readAll(read)).toEqual(bytesOf(1, 10));
  } finally {
    vi.useRealTimers();
  }
});

test('content of a host that nobody can dial is copied', async () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  try {
    const source = await place.openHere('a', { listen: [] });
    const item = await source.engine.add(entriesOf({ f: bytesOf(1, 10) }), () => undefined);
    const reader = await place.openHere('b');
    meet(source, reader);
    const copied = whenAll(reader.engine, [item.cid], ({ state }) => state === 'pinned');
    reader.engine.pin(item.cid);
    vi.advanceTimersByTime(60_000);
    await copied;
  } finally {
    vi.useRealTimers();
  }
});

test('addresses that appear later are announced once', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  const card = onCard('127.0.0.1');
  try {
    const { moved } = await place.openHere('a', { listen: ['/ip4/0.0.0.0/tcp/0'] });
    vi.advanceTimersByTime(60_000);
    expect(moved).toEqual([]);
    card.mockRestore();
    const fromDhcp = onCard('10.0.0.5');
    vi.advanceTimersByTime(60_000);
    fromDhcp.mockRestore();
    expect(moved).toEqual([
      { peerId: expect.any(String), addresses: [expect.any(String)], callers: [] },
    ]);
    expect(moved[0]?.addresses[0]).toContain('/ip4/10.0.0.5/tcp/');
  } finally {
    vi.useRealTimers();
  }
});

test('a machine with many networks announces no more addresses than gossip carries', async () => {
  const { engine } = await place.openHere('a', { listen: ['/ip4/0.0.0.0/tcp/0'] });
  const card = onCard(...Array.from({ length: 40 }, (_, i) => `172.${i}.0.1`));
  const { peerId, addresses } = engine.provider();
  card.mockRestore();
  expect(addresses[0]).toContain('/ip4/172.0.0.1/');
  const content = { peerId, addresses: [...addresses] };
  const who = { type: 'member', name: 'a', role: 'master', statusUrl: null } as const;
  expect(() => encodeGossip('members', { ...who, addresses: [], content })).not.toThrow();
});
