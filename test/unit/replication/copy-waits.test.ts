/** Waiting for the copies of an add. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { createCopyWaits } from '#replication/copy-waits.ts';

const { signal } = new AbortController();
const waitsOf = (ask: Parameters<typeof createCopyWaits>[0], isPaused = false) =>
  createCopyWaits(ask, () => isPaused);

const copyOf = (at: number, verified: boolean, status: object = {}) => ({
  peerId: `p${at}`,
  verified,
  status: { state: verified ? 'pinned' : 'fetching', bytesDone: 0, blocks: 0, ...status },
});

function leaderWith(verified: Record<string, boolean[]>) {
  return vi.fn(async (cids: readonly string[]) => {
    const copiesOf = (cid: string) => verified[cid]?.map((one, at) => copyOf(at, one)) ?? [];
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
    message: 'a is pinned, but after 1 ms, 1 of its 2 copies are verified',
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

/** A leader with each answer of which over 20 seconds pass. `pinAt` gets the number of the question. */
function slowLeader(pinAt: (asked: number) => object | null) {
  let asked = 0;
  const realNow = performance.now.bind(performance);
  let skippedMs = 0;
  const now = vi.spyOn(performance, 'now').mockImplementation(() => realNow() + skippedMs);
  onTestFinished(() => now.mockRestore());
  const wait = waitsOf(async () => {
    const pin = pinAt(++asked);
    skippedMs += 20_000;
    // Once the answer is judged, the pause until the next question passes too.
    setImmediate(() => {
      skippedMs += 1000;
    });
    return { leads: true, pins: pin === null ? [] : [{ cid: 'a', ...pin }] } as never;
  });
  const within = (more: object = {}) => wait({ cid: 'a', min: 2, stallMs: 60_000, ...more });
  return { within, asked: () => asked };
}

test('a wait goes on for as long as a copy grows', async () => {
  const { within, asked } = slowLeader((at) => ({
    copies: [copyOf(0, true), copyOf(1, at === 6, { bytesDone: at })],
  }));
  expect([await within(), asked()]).toEqual([2, 6]);
});

test("a fetch that starts again makes no progress, and the failure has the leader's causes", async () => {
  const { within } = slowLeader((at) => ({
    copies: [copyOf(0, true), copyOf(1, false, { bytesDone: at % 2 })],
    why: 'It has 1 of 3 copies: w2 has no room for 2 MB.',
  }));
  await expect(within()).rejects.toMatchObject({
    message:
      'a is pinned, but after 1 min without progress, 1 of its 2 copies are verified: ' +
      'w2 has no room for 2 MB',
    members: { cid: 'a', verified: 1 },
  });
});

test('content that no node has whole is queued, or gets longer to arrive', async () => {
  const { within } = slowLeader((at) => ({
    copies: [0, 1].map((peer) => copyOf(peer, at >= 6, at < 6 ? { state: 'unavailable' } : {})),
  }));
  expect(await within({ ifMissing: 'queued' })).toBe(0);
  expect(await within({ ifMissing: 'arrives' })).toBe(2);
});

test('content that a node has whole is not queued while others fail to fetch it', async () => {
  const copies = [copyOf(0, true), copyOf(1, false, { state: 'unavailable' })];
  const { within } = slowLeader(() => ({ copies }));
  await expect(within({ ifMissing: 'queued' })).rejects.toThrow('without progress');
});

test('a wait ends soon after its pin is removed', async () => {
  await expect(slowLeader(() => null).within()).rejects.toThrow('a was unpinned');
});
