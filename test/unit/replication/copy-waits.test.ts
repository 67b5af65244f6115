/** Waiting for the copies of an add. */
import { expect, test, vi } from 'vitest';
import { createCopyWaits } from '../../../src/replication/copy-waits.ts';

const { signal } = new AbortController();

function leaderWith(verified: Record<string, boolean[]>) {
  return vi.fn(async (cids: readonly string[]) => {
    const copiesOf = (cid: string) => verified[cid]?.map((one) => ({ verified: one })) ?? [];
    return { leads: true, pins: cids.map((cid) => ({ cid, copies: copiesOf(cid) })) } as never;
  });
}

test('waits share one question, and each ends when its own copies are verified', async () => {
  const verified = { a: [true, true], b: [true, false] };
  const ask = leaderWith(verified);
  const wait = createCopyWaits(ask);
  const onB = vi.fn();
  const b = wait({ cid: 'b', min: 2, timeoutMs: 60_000, signal }).then(onB);
  await wait({ cid: 'a', min: 2, timeoutMs: 60_000, signal });
  expect(ask.mock.calls).toEqual([[['b', 'a']]]);
  expect(onB).not.toHaveBeenCalled();
  verified.b = [true, true];
  await b;
});

test('a wait that runs out says that the pin exists, and how many copies it has', async () => {
  const wanted = { cid: 'a', min: 2, timeoutMs: 1, signal };
  await expect(createCopyWaits(leaderWith({ a: [true, false] }))(wanted)).rejects.toMatchObject({
    code: 'timeout',
    message: 'a is stored and pinned, but after 1 ms, 1 of its 2 copies are verified',
  });
  await expect(createCopyWaits(async () => null)(wanted)).rejects.toThrow('leader has not told');
});

test('a wait ends when its client has gone', async () => {
  const wanted = {
    cid: 'a',
    min: 2,
    timeoutMs: 60_000,
    signal: AbortSignal.abort(new Error('gone')),
  };
  await expect(createCopyWaits(leaderWith({}))(wanted)).rejects.toThrow('gone');
});
