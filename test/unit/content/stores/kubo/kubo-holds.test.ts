/** Which blocks the holds protect from a collection in kubo, and for how long. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { CID } from 'multiformats/cid';
import { create } from 'multiformats/hashes/digest';
import { beforeEach, expect, test, vi } from 'vitest';
import type { Block } from '#content/ipld/car-file.ts';
import { blockKey, rawCode } from '#content/ipld/cid-text.ts';
import type { KuboApi } from '#content/stores/kubo/kubo-api.ts';
import { createKuboHolds } from '#content/stores/kubo/kubo-holds.ts';
import { isHold } from '#daemons/kubo/agent-pins.ts';

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] }));

const cidOf = (number: number): CID =>
  CID.createV1(rawCode, create(0x12, Buffer.alloc(32, number)));
const keyOf = (number: number): string => blockKey(cidOf(number));
const jsonOf = (bytes: Uint8Array) => JSON.parse(Buffer.from(bytes).toString());
const listOf = (hold: CID): string => jsonOf(hold.multihash.digest).holds['/'];

/** Blocks have numbers. `written` ones are in the table only once they are settled. */
function kuboOf() {
  const lists = new Map<string, { '/': string }[]>();
  const pins = new Set<string>();
  const written: number[] = [];
  const loose: number[] = [];
  const onFailure = vi.fn();
  const kubo = {
    putBlocks: async (blocks: Block[]) => {
      for (const { cid, bytes } of blocks) lists.set(`${cid}`, jsonOf(bytes).slice(1));
    },
    pinInline: vi.fn(async (hold: CID) => {
      expect(lists.has(listOf(hold))).toBe(true);
      pins.add(`${hold}`);
    }),
    blockSize: async (cid: CID) => (lists.has(`${cid}`) ? 1 : null),
    removePin: async (cid: CID) => expect(pins.delete(`${cid}`)).toBe(true),
    eachPin: vi.fn(async (visit: (cid: string) => void) => pins.forEach(visit)),
  };
  async function* unpinnedKeys() {
    yield loose.map(keyOf);
  }
  const start = () =>
    createKuboHolds({
      kubo: kubo as unknown as KuboApi,
      pinName: 'ours',
      queries: { unpinnedKeys },
      settle: async () => void loose.push(...written.splice(0)),
      onFailure,
    });
  const held = () =>
    [...pins]
      .map((pin) => CID.parse(pin))
      .flatMap((pin) => (isHold(pin) && lists.get(listOf(pin))) || [])
      .map((link) => CID.parse(link['/']).multihash.digest[0])
      .sort();
  return { kubo, lists, pins, written, onFailure, start, held, holds: start() };
}

/** Lets the holds of running adds fall due, and be pinned or removed. */
async function passDelay(): Promise<void> {
  await vi.advanceTimersByTimeAsync(500);
  await nextTurn();
  await nextTurn();
}

test('a hold lasts until the first rebuild after its last user has ended', async () => {
  const { holds, held, pins, kubo } = kuboOf();
  const slow = Promise.withResolvers<void>();
  const running = holds.during([[keyOf(1)]], () => slow.promise);
  expect(await holds.during([[keyOf(2)]], async () => held())).toEqual([1, 2]);
  expect(pins.size).toBe(1);
  await holds.rebuild();
  slow.resolve();
  await running;
  expect(held()).toEqual([1, 2]);
  await holds.rebuild();
  await holds.rebuild();
  expect(held()).toEqual([]);
  expect(kubo.eachPin).toHaveBeenCalledOnce();
});

test("a rebuild holds what is needed, drops an earlier process's holds and leaves other pins", async () => {
  const { holds, held, pins, written, start } = kuboOf();
  await holds.rebuild([[keyOf(1)]]);
  pins.add(`${cidOf(9)}`);
  written.push(2);
  await start().rebuild([[keyOf(3)]]);
  expect(held()).toEqual([2, 3]);
  expect(pins).toContain(`${cidOf(9)}`);
});

test('a list that a collection took while its pin waited is stored again', async () => {
  const { holds, held, pins, lists, kubo } = kuboOf();
  kubo.pinInline.mockImplementationOnce(async (hold) => {
    lists.clear();
    pins.add(`${hold}`);
  });
  expect(await holds.during([[keyOf(1)]], async () => held())).toEqual([1]);
});

test("a running add's blocks are held until it ends", async () => {
  const { holds, held, onFailure } = kuboOf();
  for (const number of [1, 2]) {
    holds.noteAdded(-1, keyOf(number));
    await passDelay();
  }
  await holds.rebuild();
  expect(held()).toEqual([1, 2]);
  holds.noteAdded(-1, keyOf(3));
  holds.endAdd(-1);
  holds.endAdd(-1);
  await passDelay();
  expect([held(), onFailure.mock.calls]).toEqual([[], []]);
});

test("an add's failed hold is reported, and a rebuild removes what it has left", async () => {
  const { holds, held, pins, kubo, onFailure } = kuboOf();
  await holds.rebuild();
  kubo.pinInline.mockImplementationOnce(async (hold) => {
    pins.add(`${hold}`);
    throw new Error('the answer was lost');
  });
  holds.noteAdded(-1, keyOf(1));
  await passDelay();
  expect(onFailure).toHaveBeenCalledOnce();
  holds.endAdd(-1);
  await holds.rebuild();
  expect(held()).toEqual([]);
});
