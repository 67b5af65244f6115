/** The token bucket of the blocks that go to other zones. */
import { afterEach, expect, test, vi } from 'vitest';
import { createSendLimit } from '#content/transfer/send-limit.ts';

afterEach(() => void vi.useRealTimers());

/** Each host is sent slices as fast as the limit allows. */
function sendTo(hosts: readonly string[]) {
  vi.useFakeTimers();
  const limit = createSendLimit();
  limit.set({ bytesPerSecond: 200_000, hosts });
  const sent = hosts.map(() => 0);
  for (const [at, host] of hosts.entries()) {
    const throttle = limit.throttleOf(host);
    void (async () => {
      for (;;) {
        const bytes = throttle.sliceBytes();
        await throttle.turn(bytes);
        sent[at] = (sent[at] ?? 0) + bytes;
      }
    })();
  }
  return { limit, sent };
}

test('all hosts together get the rate, in equal shares', async () => {
  const { limit, sent } = sendTo(['a', 'b', 'c', 'd']);
  await vi.advanceTimersByTimeAsync(20_000);
  for (const bytes of sent) expect(bytes / 1_000_000).toBeCloseTo(1, 1);
  expect(limit.rate()).toBe(200_000);
});

test('a new rate applies at once', async () => {
  const { limit } = sendTo(['a']);
  await vi.advanceTimersByTimeAsync(10_000);
  limit.set({ bytesPerSecond: 50_000, hosts: ['a'] });
  await vi.advanceTimersByTimeAsync(6000);
  expect(limit.rate()).toBe(50_000);
});

test('a host in the own zone neither waits nor counts', async () => {
  const { limit } = sendTo(['a']);
  const near = limit.throttleOf('near');
  expect(near.sliceBytes()).toBe(Infinity);
  await near.turn(1e9);
  await vi.advanceTimersByTimeAsync(6000);
  expect(limit.rate()).toBe(200_000);
});

test('large requests of edits take half of the rate, and hold up no connection', async () => {
  const { limit, sent } = sendTo(['a']);
  const turns = Array.from({ length: 8 }, () => limit.turnsFor('a', 500_000));
  await vi.advanceTimersByTimeAsync(2000);
  expect(sent[0]).toBeGreaterThan(180_000);
  await vi.advanceTimersByTimeAsync(40_000);
  await Promise.all(turns);
  expect(limit.rate()).toBe(200_000);
});
