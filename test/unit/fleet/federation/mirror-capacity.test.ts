/** Which pins have room for their copies in kubo. */
import { expect, test } from 'vitest';
import type { Daemons } from '#daemons/local-daemons.ts';
import { createMirrorCapacity } from '#fleet/federation/mirror-capacity.ts';

const gigabyte = 1e9;

function open(free: Record<string, number>, folder: string | null = null) {
  const time = { ms: 0 };
  const room = createMirrorCapacity({
    bytesFreeOf: (peer) => free[peer] ?? null,
    daemons: () => ({ one: () => ({ view: () => ({ folder }) }) }) as unknown as Daemons,
    nowMs: () => time.ms,
  });
  return { room, time };
}
const pin = (cid: string) => ({ cid, bytes: 2 * gigabyte });

test('a node with too little room is named, and one without a report delays nothing', async () => {
  const { room } = open({ a: 9 * gigabyte, b: 3 * gigabyte });
  await room.refresh('a');
  expect(room.lacking(pin('x'), ['a', 'unknown'])).toBeNull();
  expect(room.lacking(pin('x'), ['a', 'b'])).toBe('b');
});

test('what is under way takes its room until it is there', async () => {
  const { room, time } = open({ a: 4 * gigabyte, b: 4 * gigabyte });
  const lacking = async (cid: string) => {
    await room.refresh('a');
    return [room.lacking(pin(cid), ['a']), room.lacking(pin(cid), ['b'])];
  };
  await room.refresh('a');
  room.begin(pin('x'), ['a', 'b']);
  time.ms = 3_600_000;
  expect([await lacking('x'), await lacking('y')]).toEqual([
    [null, null],
    ['a', 'b'],
  ]);
  // This node's disk tells at once, that of the other after a while, also if it is tried again.
  room.arrived('x');
  expect(await lacking('y')).toEqual([null, 'b']);
  time.ms += 600_000;
  room.begin(pin('x'), ['a', 'b']);
  room.arrived('x');
  time.ms += 600_000;
  expect(await lacking('y')).toEqual([null, null]);
});

test("of this node the disk counts that its kubo's folder is on", async () => {
  const much = { ...pin('x'), bytes: 1e18 };
  for (const [folder, lacking] of [
    [null, null],
    [import.meta.dirname, 'a'],
  ] as const) {
    const { room } = open({ a: 2e18 }, folder);
    await room.refresh('a');
    expect(room.lacking(much, ['a'])).toBe(lacking);
  }
});
