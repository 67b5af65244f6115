/** After a change of engine, an old copy goes only once the new one is read back. */
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { type OldStore, withMove } from '#content/move-copies.ts';
import type { ContentService } from '#content/service-api.ts';

beforeEach(() => void vi.useFakeTimers());

/** The old store has these pins. The pin `empty` never got a block. */
function moveOf(...cids: string[]) {
  const left = new Set(cids);
  const states = new Map<string, string>();
  const store = { isReady: true };
  const steps: string[] = [];
  /** Each runs once, within the step of that name. */
  const during = new Map<string, () => unknown>();
  async function step(name: string): Promise<void> {
    const work = during.get(name);
    during.delete(name);
    steps.push(name);
    await work?.();
  }
  const service = {
    pinsOf: ([cid = '']: string[]) => (states.has(cid) ? [{ state: states.get(cid) }] : []),
    pin: (wanted: string[]) => {
      for (const cid of wanted) states.set(cid, 'fetching');
    },
    verify: (cid: string) => step(`verify ${cid}`),
    unpin: (cid: string) => step(`unpin ${cid}`).then(() => states.delete(cid)),
    stop: () => step('stop'),
  };
  const old = {
    table: {
      page: (after: string | null) => (after === null ? [...left].map((cid) => ({ cid })) : []),
      find: (cid: string) => (left.has(cid) ? { cid } : null),
    },
    isReady: () => store.isReady,
    hasBlocksOf: (cid: string) => cid !== 'empty',
    remove: (cid: string) => step(`remove ${cid}`).then(() => left.delete(cid)),
    collect: () => step('collect'),
    close: (isEmpty: boolean) => step(isEmpty ? 'delete store' : 'keep store'),
  };
  const moving = withMove(service as unknown as ContentService, {
    old: old as unknown as OldStore,
    onMoved: (copies) => steps.push(`moved ${copies}`),
    onFailure: (error) => steps.push(`${error}`),
  });
  onTestFinished(async () => {
    // A round that is under way needs the clock to end.
    await Promise.all([moving.stop(), vi.advanceTimersByTimeAsync(100)]);
  });
  /** Runs a few rounds, and returns the steps since the last call. */
  async function rounds(): Promise<string> {
    await vi.advanceTimersByTimeAsync(3500);
    return steps.splice(0).join(', ');
  }
  return { moving, states, store, during, rounds };
}

const fail = () => Promise.reject('failed');

test('each copy is freed once it has arrived, and the store goes with the last', async () => {
  const { states, rounds } = moveOf('a', 'b', 'empty');
  expect(await rounds()).toBe('remove empty, collect');
  expect([...states.keys()]).toEqual(['a', 'b', 'empty']);
  states.set('a', 'pinned');
  expect(await rounds()).toBe('verify a, remove a, collect');
  states.set('b', 'pinned');
  expect(await rounds()).toBe('verify b, remove b, collect, delete store, moved 2');
});

test("a copy stays if it can't be read back", async () => {
  const { states, during, rounds } = moveOf('a', 'b');
  await rounds();
  states.set('a', 'pinned');
  during.set('verify a', fail);
  expect(await rounds()).toContain('verify a, failed, verify a, remove a');
});

test('nothing is freed while the old store is down', async () => {
  const { states, store, rounds } = moveOf('a', 'b');
  states.set('a', 'pinned');
  store.isReady = false;
  expect(await rounds()).toBe('');
});

test('a removal frees both copies, and a round in between does not bring the pin back', async () => {
  const { moving, states, during, rounds } = moveOf('a', 'b');
  await rounds();
  const removed = Promise.withResolvers<void>();
  during.set('remove a', () => removed.promise);
  void moving.unpin('a');
  expect(await rounds()).toBe('unpin a, remove a');
  removed.resolve();
  await moving.unpin('new');
  expect(await rounds()).toBe('unpin new, collect');
  expect([...states.keys()]).toEqual(['b']);
});

test('a copy whose removal is refused is still moved', async () => {
  const { moving, states, during, rounds } = moveOf('a');
  during.set('unpin a', fail);
  await expect(moving.unpin('a')).rejects.toBe('failed');
  expect(await rounds()).toBe('unpin a, collect');
  expect(states.get('a')).toBe('fetching');
});

test('a stop keeps the old store with the copies that were not read back', async () => {
  const { moving, states, during, rounds } = moveOf('a', 'b');
  states.set('a', 'pinned').set('b', 'pinned');
  during.set('verify a', () => void Promise.resolve().then(moving.stop));
  expect(await rounds()).toBe('verify a, stop, remove a, keep store');
});
