/** The exchange of records: by hashes, and what it costs. */
import { generateKeyPair } from '@libp2p/crypto/keys';
import type { Ed25519PrivateKey } from '@libp2p/interface';
import { peerIdFromPrivateKey } from '@libp2p/peer-id';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createPrng } from '#base/prng.ts';
import { encodeGossip } from '#base/wire/cluster/gossip.ts';
import { encode as encodeCbor } from '#base/wire/encoding/cbor.ts';
import { createGossiper, type Gossiper } from '#cluster/mesh/gossip.ts';
import type { Host } from '#cluster/mesh/host.ts';
import { createRecords, type Records } from '#cluster/mesh/records.ts';

const wallMs = 1_000_000_000;
/** What is pushed arrives nowhere: what arrives, arrives by exchange. */
const silentHost = {
  services: {
    pubsub: {
      publish: async () => ({ recipients: [] }),
      topicValidators: new Map(),
      subscribe: () => undefined,
    },
  },
} as unknown as Host;
/** Members of the cluster, as both see it. */
let members = 2;
/** Publishers whose member record has not arrived. */
const uncertified = new Set<string>();

interface Node {
  readonly id: string;
  readonly records: Records;
  readonly gossiper: Gossiper;
  other: Node | null;
  readonly asked: { name: string; bytes: number }[];
}

const recordsOf = (privateKey: Ed25519PrivateKey, aheadMs = 0): Records =>
  createRecords({
    self: peerIdFromPrivateKey(privateKey).toString(),
    privateKey,
    incarnation: () => 1,
    cluster: () => null,
    wallMs: () => wallMs + aheadMs,
    monoMs: () => 0,
    mayGossip: async (from, topic) => {
      if (topic === 'members') uncertified.delete(from);
      return !uncertified.has(from);
    },
  });

async function makeNode(aheadMs = 0): Promise<Node> {
  const privateKey = await generateKeyPair('Ed25519');
  const records = recordsOf(privateKey, aheadMs);
  const id = peerIdFromPrivateKey(privateKey).toString();
  const asked: { name: string; bytes: number }[] = [];
  const gossiper = createGossiper({
    self: id,
    host: silentHost,
    records,
    prng: createPrng(1),
    monoMs: () => 0,
    wallMs: () => wallMs,
    peers: () => (node.other === null ? [] : [node.other.id]),
    members: () => members,
    request: async (_to, name, body) => {
      const answer = (await node.other?.gossiper.answer(id, name, body)) ?? new Uint8Array(0);
      asked.push({ name, bytes: body.length + answer.length });
      return answer;
    },
    deliver: () => undefined,
  });
  const node: Node = { id, records, gossiper, other: null, asked };
  return node;
}

const health = (score: number): Uint8Array =>
  encodeGossip('health', { type: 'health', score, reasons: [] });

/** Records of `count` strangers, held by both. */
async function tellBoth(a: Node, b: Node, count: number): Promise<Records[]> {
  const publishers: Records[] = [];
  for (let i = 0; i < count; i++) {
    const publisher = recordsOf(await generateKeyPair('Ed25519'));
    const said = await publisher.say('health', health(80));
    for (const { records } of [a, b]) expect((await records.offer(said)).verdict).toBe('new');
    publishers.push(publisher);
  }
  return publishers;
}

async function pair(aheadMs = 0): Promise<[Node, Node]> {
  const a = await makeNode();
  const b = await makeNode(aheadMs);
  a.other = b;
  b.other = a;
  return [a, b];
}

test('both sides get what the other has newer, in two requests', async () => {
  const [a, b] = await pair();
  const publishers = await tellBoth(a, b, 20);
  await a.records.offer((await publishers[3]?.say('health', health(70))) ?? new Uint8Array());
  await b.records.offer((await publishers[9]?.say('health', health(60))) ?? new Uint8Array());
  await a.records.say('health', health(90));
  await a.gossiper.catchUp();
  expect(a.asked.map(({ name }) => name)).toEqual(['mesh.summary', 'mesh.sync']);
  expect(a.records.newerThan(b.records.digest(), 100)).toEqual([]);
  expect(b.records.newerThan(a.records.digest(), 100)).toEqual([]);
  expect(b.records.size).toBe(21);
});

test('where nothing differs an exchange costs the same for five members and for a hundred', async () => {
  const bytes: number[] = [];
  for (const members of [5, 100]) {
    const [a, b] = await pair();
    await tellBoth(a, b, members);
    await a.gossiper.catchUp();
    expect(a.asked.map(({ name }) => name)).toEqual(['mesh.summary']);
    bytes.push(a.asked[0]?.bytes ?? 0);
  }
  expect(bytes[0]).toBe(bytes[1]);
  expect(bytes[0]).toBeLessThan(600);
});

test.each([
  ['ahead', 3 * 3_600_000],
  ['behind', -3 * 3_600_000],
])('two that start with clocks three hours %s of each other hear each other', async (_, ms) => {
  const [a, b] = await pair(ms);
  await a.records.say('health', health(90));
  await b.records.say('health', health(50));
  await a.gossiper.catchUp();
  expect([a.records.size, b.records.size]).toEqual([2, 2]);
});

test('a repeated record is pushed in a small cluster, and exchanged in a large one', async () => {
  const [a, b] = [await makeNode(), await makeNode()];
  [a.other, b.other] = [b, a];
  const pushed = () => a.gossiper.stats().publish_total;
  try {
    members = 16;
    await a.gossiper.publish('health', health(90));
    await a.gossiper.publish('health', health(91), true);
    await a.gossiper.publish('health', health(91));
    expect(pushed()).toBe(3);
    members = 17;
    await a.gossiper.publish('health', health(92));
    expect(pushed()).toBe(4);
    await a.gossiper.publish('health', health(93), true);
    // Word for word what it said last: whoever says so need not know that it is no news.
    await a.gossiper.publish('health', health(93));
    expect(pushed()).toBe(4);
    await b.gossiper.catchUp();
    const [held] = b.records.pick([['health', a.id]]);
    expect(held).toEqual(a.records.pick([['health', a.id]])[0]);
  } finally {
    members = 2;
  }
});

test('a health record that overtakes its certificate counts once that has arrived', async () => {
  const [a, b] = await pair();
  uncertified.add(b.id);
  const give = (record: Uint8Array) =>
    a.gossiper.answer(b.id, 'mesh.sync', encodeCbor({ records: [record], wants: [] }));
  await give(await b.records.say('health', health(80)));
  expect(a.records.size).toBe(0);
  const member = { type: 'member', name: 'b', role: 'worker', zone: 'z' } as const;
  const body = encodeGossip('members', {
    ...member,
    addresses: [],
    statusUrl: null,
    content: null,
  });
  await give(await b.records.say('members', body));
  expect(a.records.size).toBe(2);
});

test('exchanges that find nothing get rarer, except in a large cluster or after a new link', async () => {
  const [a] = await pair();
  vi.useFakeTimers();
  onTestFinished(() => {
    a.gossiper.stop();
    vi.useRealTimers();
    members = 2;
  });
  async function exchangesIn(ms: number): Promise<number> {
    await vi.advanceTimersByTimeAsync(ms);
    return a.asked.splice(0).length;
  }
  members = 100;
  a.gossiper.start();
  expect(await exchangesIn(120_000)).toBeGreaterThanOrEqual(30);
  members = 2;
  expect(await exchangesIn(120_000)).toBeLessThanOrEqual(20);
  a.gossiper.opened('another');
  expect(await exchangesIn(20_000)).toBeGreaterThanOrEqual(5);
});
