import type { Stream } from '@libp2p/interface';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { encodeCall, encodeFrames } from '#base/wire/encoding/frame.ts';
import { sendBytes } from '#cluster/mesh/byte-stream.ts';

beforeEach(() => {
  vi.useFakeTimers();
});
afterEach(() => {
  vi.useRealTimers();
});

/** A taker that lives and has taken every byte; the verdict is the test's. */
function sendAll() {
  const aborted: Error[] = [];
  const stream = Object.assign(new EventTarget(), {
    writeStatus: 'writable',
    writableNeedsDrain: false,
    send: () => true,
    close: async () => undefined,
    abort: (error: Error) => aborted.push(error),
  });
  async function* source() {
    yield new Uint8Array(10);
  }
  let outcome = 'waits';
  const sent = sendBytes(stream as unknown as Stream, 'snapshot', new Uint8Array(0), source());
  sent.then(
    () => {
      outcome = 'taken';
    },
    (error: { code: string }) => {
      outcome = error.code;
    },
  );
  const answer = () => {
    const data = encodeFrames([encodeCall({ type: 'answer', id: 0, body: new Uint8Array(0) })]);
    const message = { data: { subarray: () => data } };
    stream.dispatchEvent(Object.assign(new Event('message'), message));
  };
  return { aborted, answer, outcome: () => outcome };
}

test('a receiver that never confirms the end is given up', async () => {
  const { aborted, outcome } = sendAll();
  await vi.advanceTimersByTimeAsync(3_600_000);
  expect(outcome()).toBe('timeout');
  expect(aborted).toHaveLength(1);
});

test('a receiver whose disk needs minutes for the stream is waited for', async () => {
  const { aborted, answer, outcome } = sendAll();
  await vi.advanceTimersByTimeAsync(300_000);
  expect(outcome()).toBe('waits');
  answer();
  await vi.advanceTimersByTimeAsync(0);
  expect(outcome()).toBe('taken');
  expect(aborted).toEqual([]);
  expect(vi.getTimerCount()).toBe(0);
});
