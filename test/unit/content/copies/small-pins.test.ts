import { expect, test } from 'vitest';
import { discardGcLease } from '#content/copies/gc.ts';
import { createSmallPins } from '#content/copies/small-pins.ts';
import { type Block, folderBlock, rawBlock } from '../dag-blocks.ts';
import { keyOf, openMemoryStorage } from '../memory-storage.ts';

const [a, b, c] = [rawBlock('a'), rawBlock('b'), rawBlock('c')];
const cidOf = ({ cid }: Block): string => `${cid}`;

function setUp({ isEmbedded = true } = {}) {
  const storage = openMemoryStorage();
  const pushed = new Map<string, Uint8Array>();
  const changed: string[] = [];
  const watch = { checkOpenFiles: (): void => undefined };
  const smallPins = createSmallPins({
    ...storage,
    leases: { putForAdds: (cids) => changed.push(`leased ${cids}`) },
    isEmbedded,
    watch,
    pushed: {
      smallFile: (key) => pushed.get(key) ?? null,
      takeSmallFile: (key) => {
        const bytes = pushed.get(key) ?? null;
        pushed.delete(key);
        return bytes;
      },
    },
    discard: (gcLease) => discardGcLease(storage, gcLease),
    onPinChange: ({ cid, state }) => changed.push(`${state} ${cid}`),
  });
  const pinEach = (blocks: Block[]) =>
    Promise.all(
      blocks.map((one) => smallPins.pin({ cid: cidOf(one), key: keyOf(one), bytes: one.bytes })),
    );
  const states = (blocks: Block[]) => blocks.map((one) => storage.table.find(cidOf(one))?.state);
  return { ...storage, smallPins, pushed, changed, watch, pinEach, states };
}

test('files that wait together share one sync, and are pinned only after it', async () => {
  const { files, smallPins, pinEach, states, changed, onDisk, rows, contradictions } = setUp();
  const atSync: unknown[] = [];
  files.sync = async () => void atSync.push([onDisk([a, b]), states([a, b])]);
  const pinning = pinEach([a, b, a]);
  const underWay = smallPins.underWay(cidOf(a));
  expect([await pinning, await underWay]).toEqual([[true, true, false], true]);
  expect(atSync).toEqual([
    [
      [true, true],
      [undefined, undefined],
    ],
  ]);
  expect(changed).toEqual([a, b].map((one) => `pinned ${one.cid}`));
  expect(smallPins.underWay(cidOf(a))).toBeUndefined();
  expect([rows('holds WHERE block > 0'), contradictions()]).toEqual([0, []]);
});

test('a pinned file is held by its pin alone, so a collection may take it later', async () => {
  const { store, pinEach } = setUp();
  expect(await pinEach([a])).toEqual([true]);
  expect(store.busy(keyOf(a))).toBe(false);
});

test('only a file that awaits its entry gets a lease, and before its pin', async () => {
  const { smallPins, changed } = setUp();
  const pin = (one: Block, awaitsEntry: boolean) =>
    smallPins.pin({ cid: cidOf(one), key: keyOf(one), bytes: one.bytes, awaitsEntry });
  await Promise.all([pin(a, true), pin(b, false)]);
  expect(changed).toEqual([`leased ${a.cid}`, `pinned ${a.cid}`, `pinned ${b.cid}`]);
});

test('each file of a batch gets its own answer', async () => {
  const { litter, queue, pinEach, states } = setUp();
  await litter([a]);
  queue(c);
  expect(await pinEach([a, b, c])).toEqual([false, true, false]);
  expect(states([a, b, c])).toEqual([undefined, 'pinned', 'queued']);
});

test('another engine leaves it to the caller', async () => {
  const { pinEach, disk } = setUp({ isEmbedded: false });
  expect([await pinEach([a]), disk.size]).toEqual([[false], 0]);
});

test.each(['a write', 'the check of the open files'])(
  'if %s fails, nothing stays',
  async (what) => {
    const { files, watch, pinEach, states, disk, changed } = setUp();
    const { write } = files;
    const fail = (): never => {
      throw new Error('gone');
    };
    if (what === 'a write')
      files.write = async (key, bytes) => (key === keyOf(b) ? fail() : write(key, bytes));
    else watch.checkOpenFiles = fail;
    expect(await pinEach([a, b])).toEqual([false, false]);
    expect([states([a, b]), disk.size, changed]).toEqual([[undefined, undefined], 0, []]);
  },
);

test('a pushed block is taken only if it is a raw file and gets its pin', async () => {
  const { smallPins, pushed, litter, states } = setUp();
  const folder = folderBlock({});
  for (const block of [a, b, folder]) pushed.set(keyOf(block), block.bytes);
  await litter([b]);
  await smallPins.pinPushed([...[a, b, c, folder].map(cidOf), 'no CID']);
  expect(states([a, b, c, folder])).toEqual(['pinned', undefined, undefined, undefined]);
  expect([...pushed.keys()]).toEqual([b, folder].map(keyOf));
});
