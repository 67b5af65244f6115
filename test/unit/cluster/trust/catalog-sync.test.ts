/** The catalog is looked through until the last look covers all that it holds, and not beyond. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { createCatalogSync } from '#cluster/trust/catalog-sync.ts';

beforeEach(() => {
  vi.useFakeTimers();
});
afterEach(() => {
  vi.useRealTimers();
});

function bench() {
  const state = { applied: 0, routine: 0, fails: false, looks: 0, failures: 0 };
  const looks = createCatalogSync({
    appliedIndex: () => state.applied + state.routine,
    controlIndex: () => state.applied,
    sync: async () => {
      state.looks += 1;
      if (state.fails) throw new Error('no reader');
    },
    onFailure: () => {
      state.failures += 1;
    },
  });
  return { state, looks };
}

test('what came with a snapshot is looked at although no entry follows it', async () => {
  const { state, looks } = bench();
  looks.start();
  await vi.advanceTimersByTimeAsync(5000);
  expect(state.looks).toBe(0);
  state.applied = 900;
  await vi.advanceTimersByTimeAsync(1000);
  expect(state.looks).toBe(1);
  await vi.advanceTimersByTimeAsync(60_000);
  expect(state.looks).toBe(1);
  looks.stop();
});

test('a stored catalog is read once, and not again for routine entries', async () => {
  const { state, looks } = bench();
  state.routine = 40;
  looks.start();
  await vi.advanceTimersByTimeAsync(1000);
  expect(state.looks).toBe(1);
  state.routine = 50;
  await vi.advanceTimersByTimeAsync(5000);
  expect(state.looks).toBe(1);
  looks.stop();
});

test('a look that failed is made up for without another entry', async () => {
  const { state, looks } = bench();
  state.fails = true;
  state.applied = 7;
  looks.start();
  await vi.advanceTimersByTimeAsync(10);
  expect(state).toMatchObject({ looks: 1, failures: 1 });
  await expect(looks.now()).rejects.toThrow('no reader');
  state.fails = false;
  await vi.advanceTimersByTimeAsync(1000);
  expect(state).toMatchObject({ looks: 3, failures: 1 });
  await vi.advanceTimersByTimeAsync(60_000);
  expect(state.looks).toBe(3);
  looks.stop();
});

test('entries are looked at soon, many of them together, and none after the end', async () => {
  const { state, looks } = bench();
  looks.start();
  await vi.advanceTimersByTimeAsync(500);
  for (let i = 1; i <= 100; i++) {
    state.applied = i;
    looks.trigger();
    await vi.advanceTimersByTimeAsync(10);
  }
  await vi.advanceTimersByTimeAsync(300);
  expect(state.looks).toBeGreaterThanOrEqual(4);
  expect(state.looks).toBeLessThanOrEqual(6);
  looks.stop();
  const { looks: before } = state;
  state.applied = 200;
  looks.trigger();
  await vi.advanceTimersByTimeAsync(5000);
  expect(state.looks).toBe(before);
});
