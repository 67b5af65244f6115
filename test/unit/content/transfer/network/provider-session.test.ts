/** Which providers a session asks, and what it does when they fail. */
import { CID } from 'multiformats/cid';
import { identity } from 'multiformats/hashes/identity';
import { expect, onTestFinished, test, vi } from 'vitest';
import {
  createProviderSession,
  type ProviderSource,
} from '#content/transfer/network/provider-session.ts';

const cidOf = (word: string): CID => CID.createV1(0x55, identity.digest(Buffer.from(word)));
const wordOf = (cid: CID): string => Buffer.from(cid.multihash.digest).toString();
const never = new Promise<never>(() => undefined);
const { signal } = new AbortController();

/** Each provider has some blocks, and does `otherwise` for the rest. */
function setUp(timing = {}) {
  const asked: string[] = [];
  const provider = (name: string, has: string[], otherwise = async () => null): ProviderSource => ({
    name,
    get: async (cid) => {
      asked.push(`${name} ${wordOf(cid)}`);
      return has.includes(wordOf(cid)) ? cid.multihash.digest : otherwise();
    },
  });
  function open(
    origins: ProviderSource[],
    inDht: Record<string, Iterable<ProviderSource>>,
    ancestors: string[] = [],
  ) {
    async function find(cid: CID, onFound: (source: ProviderSource) => void) {
      asked.push(`DHT ${wordOf(cid)}`);
      for (const source of inDht[wordOf(cid)] ?? []) onFound(source);
    }
    const ms = 60_000;
    const long = { stallMs: ms, wantMs: ms, probeMs: ms, headStartMs: ms, searchMs: ms, ...timing };
    const session = createProviderSession({ root: cidOf('root'), origins, finders: [find] }, long);
    return async (word: string) =>
      (await session(cidOf(word), signal, ancestors.map(cidOf))).provider;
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

test('the providers of its parents are asked last, and the root only once', async () => {
  const { asked, provider, open } = setUp();
  const get = open([], { file: [provider('of file', ['a'])] }, ['root', 'file']);
  expect(await get('a')).toBe('of file');
  expect(asked).toEqual(['DHT root', 'DHT a', 'DHT file', 'of file a']);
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

test('a provider that asks to wait beyond the search is not said to lack the block', async () => {
  const { provider, open } = setUp({ searchMs: 20 });
  const limited = { ...provider('limited', [], () => never), delayReason: () => 'HTTP 429' };
  await expect(open([limited], {})('root')).rejects.toThrow(/^limited: HTTP 429/);
});

test('a provider that lacks the first block still serves the others', async () => {
  const { provider, open } = setUp();
  const get = open([], { root: [provider('partial', ['b'])] });
  await expect(get('a')).rejects.toMatchObject({ code: 'not-found' });
  expect(await get('b')).toBe('partial');
});

test('silent providers and refused ones leave room for a good one', async () => {
  const { provider, open } = setUp({ probeMs: 1 });
  const many = (count: number, make: (name: string) => ProviderSource): ProviderSource[] =>
    Array.from({ length: count }, (_, at) => make(`${at} of ${count}`));
  const root = [
    ...many(100, (name) => ({ ...provider(name, []), undialableReason: 'no address' })),
    ...many(16, (name) => provider(name, [], () => never)),
    provider('good', ['root']),
  ];
  expect(await open([], { root })('root')).toBe('good');
});

test('bad addresses of a peer do not hide its good ones', async () => {
  const { provider, open } = setUp();
  const bad = { ...provider('peer', [], () => Promise.reject(new Error('no route'))), key: 'lan' };
  const get = open([bad], { root: [{ ...provider('peer', ['root']), key: 'public' }] });
  expect(await get('root')).toBe('peer');
});

test.each([
  ['is replaced', true, 'fast'],
  ['serves on if there is no other', false, 'dripping'],
])('a provider that sends a block every 19 s %s', async (_, hasOther, last) => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const { provider, open } = setUp({ stallMs: 20_000 });
  const words = [...'abcdefghijklmnop'];
  const owed = new Set<() => void>();
  const get: ProviderSource['get'] = (cid, own) =>
    new Promise((resolve) => {
      function send(): void {
        owed.delete(send);
        resolve(cid.multihash.digest);
      }
      owed.add(send);
      own.addEventListener('abort', () => owed.delete(send));
    });
  setInterval(() => [...owed][0]?.(), 19_000);
  const dripping = { name: 'dripping', get };
  const root = hasOther ? [dripping, provider('fast', words)] : [dripping];
  const fetching = Promise.all(words.map(open([dripping], { root })));
  await vi.advanceTimersByTimeAsync(600_000);
  expect((await fetching).at(-1)).toBe(last);
});

test.each([
  [30_000, 'origin'],
  [1000, 'other'],
])('a block that arrives at %i bytes a second comes from the %s', async (rate, wanted) => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const { provider, open } = setUp({ stallMs: 20_000 });
  const get: ProviderSource['get'] = async (cid, _signal, onBytes) => {
    for (let second = 0; second < 35; second++) {
      await new Promise((resolve) => setTimeout(resolve, 1000));
      onBytes?.(rate);
    }
    return cid.multihash.digest;
  };
  const found = open([{ name: 'origin', get }], { root: [provider('other', ['root'])] })('root');
  await vi.advanceTimersByTimeAsync(40_000);
  expect(await found).toBe(wanted);
});
