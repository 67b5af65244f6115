import * as dagPb from '@ipld/dag-pb';
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { expect, test } from 'vitest';
import { createKuboPull } from '#content/copies/kubo/kubo-pull.ts';
import { blockKey, rawCode } from '#content/ipld/cid-text.ts';
import type { KuboApi } from '#content/stores/kubo/kubo-api.ts';
import type { PinKeeper } from '#content/stores/kubo/pin-keeper.ts';

const blockOf = async (code: number, bytes: Uint8Array) => ({
  cid: CID.createV1(code, await sha256.digest(bytes)),
  bytes,
});
const early = await blockOf(rawCode, Buffer.from('early'));
const late = await blockOf(rawCode, Buffer.from('late'));
const links = [early, late].map(({ cid }) => ({ Hash: cid }));
const root = await blockOf(dagPb.code, dagPb.encode({ Links: links }));
const all = [root, early, late];

/** A pull from a kubo that has all blocks but `late`, and whose `pin add` the test ends. */
async function startPull() {
  const stored = new Map([root, early].map(({ cid, bytes }) => [`${cid}`, bytes]));
  const read: string[] = [];
  const adopted: string[] = [];
  const pin = Promise.withResolvers<number>();
  const missed = Promise.withResolvers<void>();
  const kubo = {
    link: () => ({ state: 'up', hasPeers: true }),
    addPin: () => pin.promise,
    files: async () => null,
    block: async (cid: CID) => {
      const bytes = stored.get(`${cid}`) ?? null;
      if (bytes === null) missed.resolve();
      else read.push(`${cid}`);
      return bytes;
    },
  };
  const keeper: Pick<PinKeeper, 'target'> = { target: async (cid) => cid };
  const { pull } = createKuboPull({
    kubo: kubo as unknown as KuboApi,
    keeper: keeper as PinKeeper,
    pinName: 'ours',
    bytesFree: () => Infinity,
    adopt: async (_holder, key) => void adopted.push(key),
  });
  const isWhole = pull(root.cid, {
    gcLease: 1,
    bytesTotal: 2 ** 20,
    isLocal: false,
    signal: new AbortController().signal,
    onProgress: () => undefined,
  });
  await missed.promise;
  const arrive = (bytes: Uint8Array): void => void stored.set(`${late.cid}`, bytes);
  return { arrive, read, adopted, pin, isWhole };
}

test('hashes each block once as it arrives, and enters none before kubo has pinned', async () => {
  const { arrive, read, adopted, pin, isWhole } = await startPull();
  arrive(late.bytes);
  await expect.poll(() => read).toEqual(all.map(({ cid }) => `${cid}`));
  expect(adopted).toEqual([]);
  pin.resolve(all.length);
  expect(await isWhole).toBe(true);
  expect(adopted).toEqual(all.map(({ cid }) => blockKey(cid)));
});

test('reads a block that arrives with the end of the pin', async () => {
  const { arrive, pin, isWhole } = await startPull();
  arrive(late.bytes);
  pin.resolve(all.length);
  expect(await isWhole).toBe(true);
});

test.each([
  ['corrupt', Buffer.from('other')],
  ['missing', null],
])('gives up if a block is %s although kubo has pinned', async (_how, bytes) => {
  const { arrive, adopted, pin, isWhole } = await startPull();
  if (bytes !== null) arrive(bytes);
  pin.resolve(all.length);
  expect(await isWhole).toBe(false);
  expect(adopted).toEqual([]);
});

test('enters nothing if the pin fails, even with every block sound', async () => {
  const { arrive, read, adopted, pin, isWhole } = await startPull();
  arrive(late.bytes);
  await expect.poll(() => read).toHaveLength(all.length);
  pin.reject(new Error('stalled'));
  expect(await isWhole).toBe(false);
  expect(adopted).toEqual([]);
});
