/** Which providers a session asks, and what it does when they fail. */
import { CID } from 'multiformats/cid';
import { identity } from 'multiformats/hashes/identity';
import { expect, test } from 'vitest';
import type { BlockSource } from '../../../../../src/content/stores/block-source.ts';
import { createProviderSession } from '../../../../../src/content/transfer/network/provider-session.ts';

const cidOf = (word: string): CID => CID.createV1(0x55, identity.digest(Buffer.from(word)));
const wordOf = (cid: CID): string => Buffer.from(cid.multihash.digest).toString();
const never = new Promise<never>(() => undefined);
const { signal } = new AbortController();

/** Each provider has some blocks, and does `otherwise` for the rest. */
function setUp(timing = {}) {
  const asked: string[] = [];
  const provider = (name: string, has: string[], otherwise = async () => null): BlockSource => ({
    name,
    get: async (cid) => {
      asked.push(`${name} ${wordOf(cid)}`);
      return has.includes(wordOf(cid)) ? cid.multihash.digest : otherwise();
    },
  });
  function open(origins: BlockSource[], inDht: Record<string, Iterable<BlockSource>>) {
    async function* find(cid: CID): AsyncGenerator<BlockSource> {
      asked.push(`DHT ${wordOf(cid)}`);
      yield* inDht[wordOf(cid)] ?? [];
    }
    const long = { stallMs: 60_000, headStartMs: 60_000, searchMs: 60_000, ...timing };
    const session = createProviderSession({ root: cidOf('root'), origins, find }, long);
    return async (word: string) => (await session(cidOf(word), signal)).provider;
  }
  return { asked, provider, open };
}

test('an origin that delivers serves all blocks, and the DHT hears nothing', async () => {
  const { asked, provider, open } = setUp();
  const get = open([provider('origin', ['root', 'a', 'b'])], {});
  expect(await Promise.all(['root', 'a', 'b'].map(get))).toEqual(Array(3).fill('origin'));
  expect(asked).toEqual(['origin root', 'origin a', 'origin b']);
});

test.each([
  ['stalls', () => never],
  ['fails', () => Promise.reject(new Error('reset'))],
])('a provider that %s is replaced, and not asked again', async (_, otherwise) => {
  const { asked, provider, open } = setUp({ stallMs: 20 });
  const bad = provider('bad', ['root'], otherwise);
  const get = open([bad], { root: [bad, provider('good', ['a', 'b'])] });
  expect([await get('root'), await get('a'), await get('b')]).toEqual(['bad', 'good', 'good']);
  expect(asked).toEqual(['bad root', 'bad a', 'DHT root', 'good a', 'good b']);
});

test("a block that the root's providers lack is looked up by its own CID", async () => {
  const { provider, open } = setUp();
  const get = open([], { root: [provider('top', ['root'])], a: [provider('part', ['a'])] });
  expect([await get('root'), await get('a')]).toEqual(['top', 'part']);
});

test('a search asks at most 64 providers, says why they failed, and is not repeated', async () => {
  const { asked, provider, open } = setUp();
  const refuse = () => Promise.reject(new Error('reset'));
  const get = open([], {
    root: Array.from({ length: 500 }, (_, at) => provider(`p${at}`, [], refuse)),
  });
  const message = 'p0: reset; p1: reset; p2: reset; 61 more providers failed';
  await expect(get('root')).rejects.toMatchObject({ code: 'unavailable', message });
  await expect(get('a')).rejects.toMatchObject({ message });
  expect(asked).toHaveLength(65);
});

test('a search ends in time, however long its providers take', async () => {
  const { provider, open } = setUp({ searchMs: 20 });
  const get = open([], { root: [provider('slow', [], () => never)] });
  await expect(get('root')).rejects.toThrow(/^slow did not deliver .*the search: no answer/);
});
