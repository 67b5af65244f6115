/** What the registry knows of each background loop. */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { expect, onTestFinished, test, vi } from 'vitest';
import { AgentError } from '#base/error.ts';
import { failingLoops, loopRecords } from '#base/system/loop-registry.ts';
import { createReconcileLoop } from '#base/system/reconcile-loop.ts';

const recordOf = (name: string) => loopRecords().find((record) => record.name === name);
const failing = () => failingLoops().map(({ name }) => name);

function start(periodMs = 1000) {
  vi.useFakeTimers();
  const state = { error: null as Error | null, sleeps: false };
  const loop = createReconcileLoop({
    name: 'tidy',
    periodMs,
    run: async () => {
      if (state.error) throw state.error;
    },
    sleeps: () => state.sleeps,
    onFailure: () => undefined,
  });
  loop.start();
  onTestFinished(async () => {
    await loop.stop();
    vi.useRealTimers();
  });
  return { loop, state, pass: (seconds: number) => vi.advanceTimersByTimeAsync(seconds * 1000) };
}

test('a loop keeps failing after two minutes, and its last error outlasts its recovery', async () => {
  const { loop, state, pass } = start();
  await pass(3);
  expect(recordOf('tidy')).toMatchObject({ runs: 4, lastError: null, failures: 0 });
  state.error = new AgentError('unavailable', 'no answer from http://me:secret@host/');
  await pass(115);
  expect(failing()).toEqual([]);
  await pass(10);
  expect(failing()).toEqual(['tidy']);
  state.error = null;
  await pass(2);
  expect(failing()).toEqual([]);
  expect(recordOf('tidy')?.lastError?.code).toBe('unavailable');
  expect(recordOf('tidy')?.lastError?.detail).not.toContain('secret');
  await loop.stop();
  expect(recordOf('tidy')).toBeUndefined();
});

test('a rare loop must have failed five times', async () => {
  const { state, pass } = start(100_000);
  state.error = new Error('broken');
  await pass(350);
  expect(failing()).toEqual([]);
  await pass(100);
  expect(failing()).toEqual(['tidy']);
});

test('neither the lack of a leader nor a loop that has gone to sleep is failing', async () => {
  const { state, pass } = start();
  state.error = new AgentError('not-leader', 'no leader is known');
  await pass(200);
  expect(failing()).toEqual([]);
  state.error = new Error('broken');
  await pass(200);
  state.sleeps = true;
  await pass(2);
  expect(failing()).toEqual([]);
});

test('the loops of a worker thread are listed too', async () => {
  await start().pass(0);
  vi.useRealTimers();
  const registry = new URL('../../../../src/base/system/loop-registry.ts', import.meta.url);
  const code = `import('${registry}').then((it) => it.registerLoop('sweep').failed(1, 'broken'))`;
  await once(new Worker(code, { eval: true }), 'exit');
  await expect.poll(() => recordOf('sweep')?.failures).toBe(1);
});
