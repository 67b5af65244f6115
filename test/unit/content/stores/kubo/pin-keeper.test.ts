/** Our pins in kubo never replace or remove those of others. The fake has kubo's rule: one pin per CID. */
import { encode, prepare } from '@ipld/dag-pb';
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { expect, test } from 'vitest';
import type { KuboApi } from '#content/stores/kubo/kubo-api.ts';
import { createClusterKeeper, createPinKeeper } from '#content/stores/kubo/pin-keeper.ts';
import { wrapperOf } from '#daemons/kubo/agent-pins.ts';

const ours = 'bellwether:ours';
const leaf = CID.createV1(0x55, await sha256.digest(Uint8Array.of(1)));
const blocks = new Map<string, Uint8Array>();

async function nodeAbove(child: CID): Promise<CID> {
  const bytes = encode(prepare({ Links: [{ Hash: child }] }));
  const cid = CID.createV1(0x70, await sha256.digest(bytes));
  blocks.set(`${cid}`, bytes);
  return cid;
}

const root = await nodeAbove(leaf);
const rootOfVersion0 = await nodeAbove(root.toV0());

function keeperWith(...given: (readonly [CID, string])[]) {
  const pins = new Map(given.map(([cid, name]) => [`${cid}`, name]));
  const kubo: Partial<KuboApi> = {
    block: async (cid) => (blocks.has(`${cid}`) ? Buffer.from(blocks.get(`${cid}`) ?? []) : null),
    findPin: async (cid) => {
      const name = pins.get(`${cid}`);
      return name === undefined ? null : { name, direct: false };
    },
    addPin: async (cid, name) => pins.set(`${cid}`, name).size,
    removePin: async (cid) => void pins.delete(`${cid}`),
  };
  return {
    pins,
    keeper: createPinKeeper(kubo as KuboApi, ours),
    beside: createClusterKeeper(kubo as KuboApi, ours),
  };
}

test.each<[string, CID, CID[], CID]>([
  ['the root, if it is free', root, [], root],
  ['CIDv0, for content that was imported so', rootOfVersion0, [], rootOfVersion0.toV0()],
  ['the root, if that CIDv0 is taken', rootOfVersion0, [rootOfVersion0.toV0()], rootOfVersion0],
  ['CIDv0, if the root is taken', root, [root], root.toV0()],
  ['a wrapper, if both versions are taken', root, [root, root.toV0()], wrapperOf(root)],
  ['a wrapper, if a raw root is taken', leaf, [leaf], wrapperOf(leaf)],
])('our pin goes on %s', async (_, cid, taken, expected) => {
  for (const name of ['', 'holiday', 'bellwether:theirs']) {
    const { pins, keeper } = keeperWith(...taken.map((one) => [one, name] as const));
    const theirs = new Map(pins);
    expect(await keeper.isKept(cid)).toBe(false);

    await keeper.keep(cid, {});
    await keeper.keep(cid, {});
    expect(pins).toEqual(new Map([...theirs, [`${expected}`, ours]]));
    expect([await keeper.isKept(cid), await keeper.target(cid)]).toEqual([true, null]);

    await keeper.unpin(cid);
    expect(pins).toEqual(theirs);
    expect(await keeper.isKept(cid)).toBe(false);
  }
});

test('nothing is replaced if others hold every form of the root', async () => {
  const { pins, keeper } = keeperWith([leaf, 'holiday'], [wrapperOf(leaf), 'bellwether:theirs']);
  await expect(keeper.keep(leaf, {})).rejects.toMatchObject({ code: 'conflict' });
  expect([...pins.values()]).toEqual(['holiday', 'bellwether:theirs']);
});

test('a release removes all our pins of the root, and none of another root', async () => {
  const { pins, keeper } = keeperWith([root, ours], [wrapperOf(root), ours], [leaf, ours]);
  await keeper.unpin(root);
  expect([...pins.keys()]).toEqual([`${leaf}`]);
});

test("only a pin with this cluster's name counts as a copy", () => {
  const { keeper } = keeperWith();
  const counted = [ours, 'bellwether:theirs', ''].map((name) => keeper.counts(root, name));
  expect(counted).toEqual([true, false, false]);
});

test.each<[string, (readonly [CID, string])[]]>([
  ['no pin', []],
  ["the peer's pin", [[root, '']]],
  ["the peer's pin of its CIDv0", [[root.toV0(), '']]],
  ['the pin that the engine kubo has made', [[root, ours]]],
])('beside ipfs-cluster, a root with %s gets our pin on its wrapper', async (_, given) => {
  const { pins, beside } = keeperWith(...given);
  const before = new Map(pins);
  expect(await beside.isKept(root)).toBe(given.length > 0);
  expect(given.filter(([cid, name]) => beside.isOwn(cid, name))).toEqual([]);

  await beside.keep(root, {});
  expect(pins).toEqual(new Map([...before, [`${wrapperOf(root)}`, ours]]));
  for (const cid of before.keys()) pins.delete(cid);
  expect([await beside.isKept(root), beside.isOwn(wrapperOf(root), ours)]).toEqual([true, true]);

  await beside.unpin(root);
  expect(pins.size).toBe(0);
});
