import { expect, onTestFinished, test, vi } from 'vitest';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { createCopyProofs } from '#fleet/federation/copy-proofs.ts';

function setUp(peers: string[], work = async (): Promise<unknown> => null) {
  const pin = { cid: 'c', min: 2, version: 1, allocation: { peers, version: 1 } };
  const verify = vi.fn((node: string) => (node === 'bad' ? Promise.reject(new Error()) : work()));
  const onLate = vi.fn();
  const proofs = createCopyProofs({ verify, onLate, nowMs: () => Date.now() });
  const prove = () => proofs.prove(async () => structuredClone(pin) as unknown as PinRecord);
  return { pin, verify, onLate, proofs, prove };
}

test.each([
  [['a', 'b', 'bad'], true],
  [['a', 'bad'], false],
  [['a'], false],
])('the holders %j prove two copies: %s', async (peers, isProved) => {
  const { prove, proofs } = setUp(peers);
  expect([await prove(), proofs.isDue('c')]).toEqual([isProved, isProved]);
});

test('a proof is void if the allocation has changed meanwhile', async () => {
  const { pin, prove } = setUp(['a', 'b'], async (): Promise<number> => pin.allocation.version++);
  expect(await prove()).toBe(false);
});

test('a slow proof holds nobody up, and counts for a short while after its end', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const slow = () => new Promise((resolve) => setTimeout(resolve, 60_000));
  const { prove, verify, onLate } = setUp(['a', 'b'], slow);
  const after = async (ms: number) =>
    (await Promise.all([prove(), vi.advanceTimersByTimeAsync(ms)]))[0];
  expect([await after(1000), await after(60_000)]).toEqual([false, false]);
  expect(onLate.mock.calls).toEqual([['c']]);
  expect(await after(30_000)).toBe(true);
  expect(verify).toHaveBeenCalledTimes(2);
  expect(await after(1000)).toBe(false);
});

test('a proof that has ended makes room for the next, and a quick one is not late', async () => {
  const { pin, prove, proofs, onLate } = setUp(['a', 'b']);
  for (const cid of ['c', 'd', 'e']) {
    pin.cid = cid;
    expect([proofs.isDue(cid), await prove()]).toEqual([true, true]);
  }
  expect(onLate).not.toHaveBeenCalled();
});
