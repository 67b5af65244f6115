/** Names that follow someone else's: which records move them, and which never do. */
import { expect, test } from 'vitest';
import { generateNameKey, signRecord } from '#content/ipns/records.ts';
import { followedSourceOf, followName } from '#files/names/ipns/follow.ts';
import type { Sources } from '#files/names/ipns/sources.ts';
import { nobodysCid } from '../../../../conformance/content.ts';
import { useNodes } from '../cluster.ts';
import { asMaster } from '../masters.ts';

const nodeOf = useNodes();
const a = nobodysCid(1);
const b = nobodysCid(2);
const owner = await generateNameKey();
const stranger = await generateNameKey();
const endMs = Date.now() + 3_600_000;

const recordOf = (value: string, sequence: bigint, { key = owner, expiresAtMs = endMs } = {}) =>
  signRecord(key.secret, { value, sequence, expiresAtMs }, 1000);

function setUp() {
  const node = nodeOf();
  const { rounds } = asMaster(node);
  const world = { records: [] as Promise<Uint8Array>[], txt: [] as string[][] };
  const sources: Sources = { records: () => world.records, txt: async () => world.txt };
  const change = { name: 'theirs', expectedVersion: null, timeoutMs: 1000 };
  const begin = (source: string) => followName(node.agent, sources, { ...change, source });
  async function check(...records: Promise<Uint8Array>[]) {
    world.records = records;
    await rounds(sources).follow();
    return (await node.call('GET', '/v1/names/theirs')).body;
  }
  return { ...node, world, begin, check };
}

test('the newest valid record counts; a forged, expired or older one moves nothing', async () => {
  const { world, begin, check, pinOf, bench } = setUp();
  world.records = [recordOf(`/ipfs/${a}`, 5n)];
  await begin(`/ipns/${owner.id}`);
  expect(pinOf(a)).not.toBeNull();
  const index = bench.log.index();
  await check(recordOf(`/ipfs/${a}`, 5n));
  expect(bench.log.index()).toBe(index);
  const toB = `/ipfs/${b}`;
  for (const [record, why] of [
    [recordOf(toB, 9n, { key: stranger }), 'signature'],
    [recordOf(toB, 9n, { expiresAtMs: Date.now() - 1000 }), 'expired'],
    [recordOf(toB, 4n), 'older'],
    [recordOf(toB, 5n, { expiresAtMs: endMs - 1000 }), 'older'],
    [recordOf(`${toB}/docs`, 9n), 'whole CID'],
    [recordOf('/ipfs/@site', 9n), 'whole CID'],
    [recordOf(`/ipns/${owner.id}`, 9n), 'more than 8 names'],
    [Promise.resolve(Buffer.from('<html>')), 'not valid'],
  ] as const)
    expect(await check(record), why).toMatchObject({
      cid: a,
      followError: expect.stringContaining(why),
    });
  const answers = [
    recordOf(`/ipfs/${a}`, 6n),
    recordOf(toB, 2n ** 63n),
    recordOf(toB, 9n, { key: stranger }),
  ];
  expect(await check(...answers)).toMatchObject({ cid: b, followError: null });
});

test('a DNSLink leads to a CID, or on to a key', async () => {
  const { world, begin, check } = setUp();
  world.txt = [['v=spf1']];
  await expect(begin('/ipns/example.org')).rejects.toThrow('_dnslink.example.org has no TXT');
  world.txt = [['v=spf1'], ['dnslink=/ipfs/', a]];
  expect(await begin('/ipns/example.org')).toMatchObject({ cid: a });
  world.txt = [[`dnslink=${b}`]];
  expect(await begin('/ipns/example.org')).toMatchObject({ cid: b });
  world.txt = [[`dnslink=${a}`], [`dnslink=/ipns/${owner.id}`]];
  expect(await check(recordOf(`/ipfs/${b}`, 1n))).toMatchObject({
    cid: b,
    follows: '/ipns/example.org',
  });
});

test('a name that follows is neither moved nor made public, until it stops', async () => {
  const { world, begin, check, call, meanwhile } = setUp();
  world.txt = [[`dnslink=/ipfs/${a}`]];
  await begin('/ipns/example.org');
  for (const body of [{ cid: b }, { cid: a, public: true }])
    expect((await call('PUT', '/v1/names/theirs', body)).status).toBe(409);
  world.txt = [[`dnslink=/ipfs/${b}`]];
  meanwhile.push(() => call('DELETE', '/v1/names/theirs/follow'));
  expect(await check()).toMatchObject({ cid: a, follows: null, followError: null });
  expect((await call('PUT', '/v1/names/theirs', { cid: b, public: true })).status).toBe(200);
  await expect(begin('/ipns/example.org')).rejects.toThrow('both be public');
});

test('a source is a key in any spelling, or a domain', () => {
  const peerId = '12D3KooWRBy97UB99e3J6hiPesre1MZeuNQvfan4gBziswrRJsNK';
  expect(followedSourceOf(`ipns://${peerId}`)).toBe(
    '/ipns/k51qzi5uqu5dlvj2baxnqndepeb86cbk3ng7n3i46uzyxzyqj2xjonzllnv0v8',
  );
  expect(followedSourceOf('Example.org/')).toBe('/ipns/example.org');
  for (const text of ['', 'site', `/ipfs/${a}`, a, '/ipns/example.org/docs'])
    expect(() => followedSourceOf(text), text).toThrow('It takes /ipns/KEY');
});
