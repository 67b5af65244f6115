/** kubo collects only while every needed block is held, and no write is under way. */
import { beforeEach, expect, test, vi } from 'vitest';
import { pause } from '#base/system/deadline.ts';
import { createKuboSweeper, type SweeperDeps } from '#content/stores/kubo/kubo-sweeper.ts';

beforeEach(() => void vi.useFakeTimers());
const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms);
const minuteMs = 60_000;

/** It has 100 bytes of garbage. `pinning` has kubo's next answers about its running commands. */
function sweeperOf({
  state = 'up',
  ownsRepo = true,
  bytesFree = 1e12,
  pinning = [] as (string | null)[],
} = {}) {
  const steps: string[] = [];
  const deps = {
    kubo: {
      link: () => ({ state, ownsRepo }),
      assertUp: () => undefined,
      pinningCommand: async () => pinning.shift() ?? null,
      space: async () => ({ repoBytes: 0 }),
      collectGarbage: async (signal: AbortSignal) => {
        steps.push('collect');
        await pause(minuteMs, signal);
        signal.throwIfAborted();
      },
    },
    holds: {
      rebuild: async (keys: string[][]) => steps.push(`rebuild with ${keys}`),
      during: (keys: string[][], work: () => Promise<void>) => {
        steps.push(`hold ${keys}`);
        return work();
      },
    },
    space: { isTight: () => false, measure: async () => undefined },
    bytesFree: () => bytesFree,
    settle: async () => steps.push('settle'),
    wantedKeys: () => [['wanted']],
    lostUserKeys: () => [['users']],
    audit: async () => steps.push('audit'),
    onLong: () => undefined,
    quietMs: 10_000,
  };
  const sweeper = createKuboSweeper(deps as unknown as SweeperDeps);
  sweeper.dropped(100);
  return { sweeper, steps };
}

async function outcomeOf<T>(work: Promise<T>): Promise<T | 'still running'> {
  await pass(2 * minuteMs);
  return Promise.race([work, 'still running' as const]);
}

test('a collection waits for a running write, and holds the blocks that it has used', async () => {
  const { sweeper, steps } = sweeperOf();
  const write = Promise.withResolvers<void>();
  void sweeper.writing(() => write.promise);
  const swept = sweeper.sweep(0);
  await pass(1000);
  sweeper.used('late');
  write.resolve();
  expect(await outcomeOf(swept)).toBe(true);
  expect(steps).toEqual([
    'rebuild with wanted',
    'audit',
    'settle',
    'hold users',
    'hold late',
    'collect',
  ]);
});

test.each([
  ['cancels it after two seconds', 1e12, false],
  ['waits for its end if space is short', 10, true],
])('a write during a collection %s, and learns that it has waited', async (_, bytesFree, ends) => {
  const { sweeper } = sweeperOf({ bytesFree });
  const swept = sweeper.sweep(0);
  await pass(0);
  const write = vi.fn(async (hasWaited: boolean) => hasWaited);
  const written = sweeper.writing(write);
  await pass(1999);
  expect(write).not.toHaveBeenCalled();
  expect([await outcomeOf(swept), await outcomeOf(written)]).toEqual([ends, true]);
});

test('a collection does not begin after blocks have lost their protection', async () => {
  const { sweeper, steps } = sweeperOf();
  const swept = sweeper.sweep(0);
  sweeper.cancel();
  expect(await outcomeOf(swept)).toBe(false);
  expect(steps).not.toContain('collect');
});

test('only one collection runs at a time', async () => {
  const { sweeper } = sweeperOf();
  const first = sweeper.sweep(0);
  sweeper.dropped(100);
  expect([await outcomeOf(sweeper.sweep(0)), await first]).toEqual([false, true]);
});

test.each([
  ['is down', { state: 'down' }],
  ["is a user's", { ownsRepo: false }],
  ['is pinning', { pinning: ['pin/add'] }],
  ['has begun to pin meanwhile', { pinning: [null, 'pin/add'] }],
])('a kubo that %s is not collected', async (_, how) => {
  const { sweeper, steps } = sweeperOf(how);
  expect(await outcomeOf(sweeper.sweep(0))).toBe(false);
  expect(steps).not.toContain('collect');
});

test.each([
  [true, false, true],
  [false, false, false],
  [false, true, true],
])('on demand: own repository %s, consent %s, collected %s', async (ownsRepo, agreed, isRun) => {
  const { sweeper, steps } = sweeperOf({ ownsRepo });
  expect(await outcomeOf(sweeper.sweepNow(agreed))).toMatchObject({ leftInKubo: !isRun });
  expect(steps.includes('collect')).toBe(isRun);
});
