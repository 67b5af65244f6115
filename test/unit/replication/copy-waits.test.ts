/** Waiting for the copies of an add. */
import { expect, test, vi } from 'vitest';
import { createCopyWaits } from '../../../src/replication/copy-waits.ts';

const { signal } = new AbortController();
const waitsOf = (ask: Parameters<typeof createCopyWaits>[0], isPaused = false) =>
  createCopyWaits(ask, () => isPaused);

function leaderWith(verified: Record<string, boolean[]>) {
  return vi.fn(async (cids: readonly string[]) => {
    const copiesOf = (cid: string) => verified[cid]?.map((one) => ({ verified: one })) ?? [];
    return { leads: true, pins: cids.map((cid) => ({ cid, copies: copiesOf(cid) })) } as never;
  });
}

test('waits share one question, and each ends when its own copies are verified', async () => {
  const verified = { a: [true, true], b: [true, false] };
  const ask = leaderWith(verified);
  const wait = waitsOf(ask);
  const onB = vi.fn();
  const b = wait({ cid: 'b', min: 2, timeoutMs: 60_000, signal }).then(onB);
  await wait({ cid: 'a', min: 2, timeoutMs: 60_000, signal });
  expect(ask.mock.calls).toEqual([[['b', 'a'], expect.objectContaining({ awaited: false })]]);
  expect(onB).not.toHaveBeenCalled();
  verified.b = [true, true];
  await b;
});

test('a wait that runs out says that the pin exists, and how many copies it has', async () => {
  const wanted = { cid: 'a', min: 2, timeoutMs: 1, signal };
  await expect(waitsOf(leaderWith({ a: [true, false] }))(wanted)).rejects.toMatchObject({
    code: 'timeout',
    message: 'a is stored and pinned, but after 1 ms, 1 of its 2 copies are verified',
  });
  await expect(waitsOf(async () => null)(wanted)).rejects.toThrow('leader has not told');
});

test('a wait ends when its client has gone', async () => {
  const wanted = {
    cid: 'a',
    min: 2,
    timeoutMs: 60_000,
    signal: AbortSignal.abort(new Error('gone')),
  };
  await expect(waitsOf(leaderWith({}))(wanted)).rejects.toThrow('gone');
});

test.each([
  [false, 'one holder is down; no further node takes a copy'],
  [true, 'one holder is down; the cluster is paused'],
])('a wait that runs out names the causes (paused: %s)', async (isPaused, causes) => {
  const states = [
    { state: 'vouched', cause: null },
    { state: 'unknown', cause: 'silent' },
  ];
  const ask = async () => ({ pins: [{ cid: 'a', copies: [{ verified: true }], states }] }) as never;
  await expect(waitsOf(ask, isPaused)({ cid: 'a', min: 3, timeoutMs: 1, signal })).rejects.toThrow(
    `1 of its 3 copies are verified; ${causes}`,
  );
});
