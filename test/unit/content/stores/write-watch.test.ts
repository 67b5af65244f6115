/** When a store counts as one that fails every write. */
import { expect, test } from 'vitest';
import type { BlockFiles } from '#content/stores/embedded/block-files.ts';
import { PostponedWrite, watchWrites } from '#content/stores/write-watch.ts';

const [small, large] = [new Uint8Array(10), new Uint8Array(300_000)];

function storeWith(freeBytes = 1e9) {
  const state = { nowMs: 0, code: '' };
  const files: Pick<BlockFiles, 'write'> = {
    write: async () => {
      const { code } = state;
      if (code === 'postponed') throw new PostponedWrite('damaged', 'it is tried again');
      if (code) throw Object.assign(new Error(code), { code, syscall: 'open', path: '/tmp' });
    },
  };
  const deps = { monoMs: () => state.nowMs, diskFree: () => freeBytes };
  const watch = watchWrites(files as BlockFiles, deps);
  async function write(bytes: Uint8Array, code = '', times = 1): Promise<string | null> {
    state.code = code;
    for (let i = 0; i < times; i++) await watch.files.write('KEY', bytes).catch(() => undefined);
    return watch.failure();
  }
  return { state, watch, write };
}

test('three failures in a row count, until a write of that kind succeeds', async () => {
  const { write } = storeWith();
  expect(await write(large, 'EROFS', 2)).toBeNull();
  expect(await write(large, 'EROFS')).toBe("/tmp can't be used: read-only file system");
  expect(await write(small)).not.toBeNull();
  expect(await write(large)).toBeNull();
});

test('a postponed repair is neither a failure nor a success', async () => {
  const { write } = storeWith();
  expect(await write(large, 'postponed', 5)).toBeNull();
  await write(large, 'EROFS', 3);
  expect(await write(large, 'postponed')).toContain('read-only');
});

test('old failures are forgotten', async () => {
  const { state, watch, write } = storeWith();
  await write(large, 'EIO', 3);
  state.nowMs += 400_000;
  expect(watch.failure()).toBeNull();
});

test('load and a full disk are no such failure, but a lack of inodes is', async () => {
  expect(await storeWith().write(large, 'EMFILE', 3)).toBeNull();
  expect(await storeWith(0).write(large, 'ENOSPC', 3)).toBeNull();
  expect(await storeWith().write(large, 'ENOSPC', 3)).toContain("can't grow");
});

test('one batch that fails is one failure', async () => {
  const { state, watch } = storeWith();
  state.code = 'EIO';
  await Promise.allSettled(['A', 'B', 'C', 'D'].map((key) => watch.files.write(key, large)));
  expect(watch.failure()).toBeNull();
});
