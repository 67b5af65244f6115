import { expect, onTestFinished, test, vi } from 'vitest';
import { type Reply, type Request, transferOf } from '#base/system/call-protocol.ts';
import { createCallServer } from '#base/system/call-server.ts';
import { createCaller } from '#base/system/caller.ts';
import { startThread } from '#base/system/thread.ts';
import type { Served } from './served-thread.ts';

function start() {
  const file = new URL('./served-thread.ts', import.meta.url);
  const thread = startThread<Served>({ name: 'the test thread', file, pendingMax: 4 });
  onTestFinished(thread.end);
  return thread;
}

test('an error keeps its code, message and system code', async () => {
  const error = { name: 'AgentError', code: 'disk-full', message: 'no room' };
  await expect(start().call('refuse')).rejects.toMatchObject({
    ...error,
    cause: { code: 'ENOSPC' },
  });
});

test('an argument or result that cannot be cloned fails only its own call', async () => {
  const thread = start();
  const calls = [
    thread.call('echo', 1),
    thread.call('echo', () => undefined),
    thread.call('uncloneable'),
    thread.call('echo', 2),
  ];
  const failed = { reason: { code: 'internal' } };
  expect(await Promise.allSettled(calls)).toMatchObject([
    { value: 1 },
    failed,
    failed,
    { value: 2 },
  ]);
  expect(thread.pending()).toBe(0);
});

test('buffers are transferred in both directions', async () => {
  const thread = start();
  const bytes = Uint8Array.of(1, 2, 3);
  const reversed = await thread.callWith({ transfer: transferOf(bytes) }, 'reverse', bytes);
  expect([...reversed]).toEqual([3, 2, 1]);
  expect(bytes).toHaveLength(0);
  expect(await thread.call('bytesKept')).toBe(0);
});

test('cancelling rejects the call at once and aborts the function', async () => {
  const thread = start();
  const controller = new AbortController();
  const { signal } = controller;
  const call = thread.callWith({ signal }, 'untilCancelled');
  controller.abort(new Error('enough'));
  await expect(call).rejects.toThrow('enough');
  await vi.waitUntil(() => thread.pending() === 0, 20_000);
  expect(await thread.call('cancelled')).toBe(1);
  await expect(thread.callWith({ signal }, 'echo', 1)).rejects.toThrow('enough');
});

test.each([
  ['exit', 'the test thread ended with code 3'],
  ['crash', 'the test thread failed: a bug'],
] as const)('after %s, pending and later calls are rejected', async (method, message) => {
  const thread = start();
  const calls = [thread.call('untilCancelled'), thread.call(method)];
  const failed = { reason: { code: 'internal', message } };
  expect(await Promise.allSettled(calls)).toMatchObject([failed, failed]);
  await expect(thread.call('echo', 1)).rejects.toThrow(message);
  expect(thread.failure()?.message).toBe(message);
  expect(thread.pending()).toBe(0);
});

test('a blocked thread holds back no earlier reply, and its queue is bounded', async () => {
  const thread = start();
  const before = thread.call('echo', 1);
  const blocked = [thread.call('block')];
  expect(await before).toBe(1);
  blocked.push(thread.call('block'), thread.call('block'), thread.call('block'));
  await expect(thread.call('echo', 2)).rejects.toMatchObject({ code: 'overloaded' });
  const results = Promise.allSettled(blocked);
  await thread.end();
  expect(await results).toMatchObject(blocked.map(() => ({ reason: { code: 'stopped' } })));
});

test.each([
  [true, [3, 3]],
  [false, [1, 1, 1, 1, 1, 1]],
])('with batches %s, three calls take messages of %j items', async (batches, expected) => {
  const functions = { double: async (n: number) => 2 * n };
  const sizes: number[] = [];
  const deliver = <Item>(items: readonly Item[], to: (items: readonly Item[]) => void): void => {
    sizes.push(items.length);
    setImmediate(to, items);
  };
  const serve = createCallServer(functions, {
    batches,
    send: (replies: readonly Reply[]): void => deliver(replies, caller.receive),
  });
  const caller = createCaller<typeof functions>({
    name: 'the doubler',
    batches,
    pendingMax: 3,
    send: (requests: readonly Request[]): void => deliver(requests, serve),
  });
  expect(await Promise.all([1, 2, 3].map((n) => caller.call('double', n)))).toEqual([2, 4, 6]);
  expect(sizes).toEqual(expected);
});
