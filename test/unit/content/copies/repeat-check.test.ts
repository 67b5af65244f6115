import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { expect, test, vi } from 'vitest';
import { createRepeatCheck } from '#content/copies/repeat-check.ts';
import { blockKey, matchesKey, rawCode } from '#content/ipld/cid-text.ts';

async function blockOf(fill: string) {
  const bytes = Buffer.alloc(100_000, fill);
  return { bytes, key: blockKey(CID.createV1(rawCode, await sha256.digest(bytes))) };
}

test('a large block is hashed twice, however often it is read', async () => {
  const { key, bytes } = await blockOf('a');
  const hashes = vi.fn(matchesKey);
  const { matches: check } = createRepeatCheck(hashes);
  for (let read = 0; read < 5; read++) expect(await check(key, bytes)).toBe(true);
  expect(hashes).toHaveBeenCalledTimes(2);
});

test.each([0, 1, 2, 3])('other bytes never pass after %d good reads', async (reads) => {
  const { key, bytes } = await blockOf('a');
  const other = await blockOf('b');
  const flipped = Buffer.from(bytes).fill('c', 50_000, 50_001);
  const { matches: check } = createRepeatCheck();
  for (let read = 0; read < reads; read++) {
    await check(key, bytes);
    await check(other.key, other.bytes);
  }
  for (const wrong of [flipped, flipped, flipped, bytes.subarray(1), other.bytes])
    expect(await check(key, wrong)).toBe(false);
  expect(await check(key, bytes)).toBe(true);
});

test('a block that was just stored is not hashed again, and damage to it is found', async () => {
  const { key, bytes } = await blockOf('a');
  const hashes = vi.fn(matchesKey);
  const { matches, learn } = createRepeatCheck(hashes);
  learn(key, bytes);
  expect(await matches(key, bytes)).toBe(true);
  expect(hashes).not.toHaveBeenCalled();
  expect(await matches(key, Buffer.from(bytes).fill('c', 50_000, 50_001))).toBe(false);
});
