import { expect, test } from 'vitest';
import { createPushedBlocks, pushedLastMs } from '#content/copies/pushed-blocks.ts';
import type { VerifiedBlocks } from '#content/copies/verified-blocks.ts';
import type { BlockStore } from '#content/stores/block-store.ts';
import { smallFileAdd } from '#content/transfer/transport.ts';

function setUp(roomBytes = 1e9) {
  const state = { nowMs: 0, damageCount: 0, abandoned: 0, lastGcLease: 0, roomBytes };
  const leaseOf = new Map<string, number>();
  const store: Partial<BlockStore> = {
    has: (key) => leaseOf.has(key),
    bytesFree: () => state.roomBytes,
    settle: async () => undefined,
    endGcLease: (gcLease) => {
      for (const [key, its] of leaseOf) if (its === gcLease) leaseOf.delete(key);
    },
  };
  const verifiedBlocks: Partial<VerifiedBlocks> = {
    damageCount: () => state.damageCount,
    put: async (gcLease, key, bytes) => {
      leaseOf.set(key, gcLease);
      state.roomBytes -= bytes.length;
    },
  };
  const pushed = createPushedBlocks({
    store: store as BlockStore,
    verifiedBlocks: verifiedBlocks as VerifiedBlocks,
    monoMs: () => state.nowMs,
    newGcLease: () => --state.lastGcLease,
    onAbandoned: () => state.abandoned++,
  });
  const push = (add: number, key: string, size = 100) =>
    pushed.take('member', { add, key, bytes: new Uint8Array(size) });
  return { state, pushed, push, held: () => [...leaseOf.keys()] };
}

test('blocks are held while their add goes on, and given up when it has gone quiet', async () => {
  const { state, pushed, push, held } = setUp();
  await push(1, 'quiet');
  await push(2, 'first');
  await push(smallFileAdd, 'small');
  state.nowMs = pushedLastMs - 1;
  await push(2, 'second');
  await pushed.expire();
  expect(state.abandoned).toBe(0);
  state.nowMs = pushedLastMs;
  await pushed.expire();
  expect(held()).toEqual(['first', 'second']);
  expect(state.abandoned).toBe(1);
  expect(pushed.adopt('quiet')).toBe(false);
  expect(pushed.takeSmallFile('small')).toBeNull();
  expect(pushed.bytes()).toBe(200);
});

test('the hold ends when a pin has adopted every block, and nothing is left to collect', async () => {
  const { state, pushed, push, held } = setUp();
  await push(1, 'a');
  await push(1, 'b');
  expect(pushed.adopt('a')).toBe(true);
  expect(held()).toContain('b');
  expect(pushed.adopt('b')).toBe(true);
  expect(held()).toEqual([]);
  state.nowMs = pushedLastMs;
  await pushed.expire();
  expect(state.abandoned).toBe(0);
});

test('a block must be hashed again if the store has found damage since it arrived', async () => {
  const { state, pushed, push } = setUp();
  await push(1, 'a');
  state.damageCount += 1;
  expect(pushed.adopt('a')).toBe(false);
});

test('pushed blocks take at most half of the free space', async () => {
  const { push, held } = setUp(1000);
  for (let i = 0; i < 10; i++) await push(1, `block ${i}`);
  expect(held()).toHaveLength(5);
});

test('the oldest small files are dropped beyond 8 MB', async () => {
  const { pushed, push } = setUp();
  for (let i = 0; i < 10; i++) await push(smallFileAdd, `file ${i}`, 1e6);
  expect(pushed.takeSmallFile('file 1')).toBeNull();
  expect(pushed.takeSmallFile('file 2')).toHaveLength(1e6);
});
