/** Words about the own health leave one by one, and news stays news. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { createPublisher } from '#cluster/health/publisher.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function build(members = 5, doubt = 0, corrects = () => false) {
  const words: { atMs: number; again: boolean }[] = [];
  const publisher = createPublisher({
    nowMs: () => Date.now(),
    members: () => members,
    doubt: () => doubt,
    corrects,
    publish: async (again) => void words.push({ atMs: Date.now() - startMs, again }),
    onFailure: (error) => {
      throw error;
    },
  });
  const startMs = Date.now();
  return { words, publisher };
}

test('requests within a moment are published once, as news if any of them was', () => {
  const { words, publisher } = build();
  publisher.soon(false);
  publisher.soon();
  vi.advanceTimersByTime(10);
  publisher.soon(false);
  publisher.soon(false);
  vi.advanceTimersByTime(1000);
  expect(words).toEqual([
    { atMs: 0, again: false },
    { atMs: 200, again: true },
  ]);
});

test('the final record is published as news, and nothing follows it', async () => {
  const { words, publisher } = build();
  publisher.soon(false);
  await publisher.end();
  publisher.soon();
  vi.advanceTimersByTime(1000);
  expect(words).toEqual([{ atMs: 0, again: false }]);
});

test.each([
  [16, 0, 300],
  [16, 8, 300],
  [100, 0, 12],
  [100, 8, 4],
])('one of %i members with doubt %i that never stops asking', (members, doubt, most) => {
  const { words, publisher } = build(members, doubt);
  for (let ms = 0; ms < 60_000; ms += 20) {
    publisher.soon();
    vi.advanceTimersByTime(20);
  }
  // The first ones leave as soon as ever: a single death is told at once.
  expect(words.slice(0, 4).map(({ atMs }) => atMs)).toEqual([0, 200, 400, 600]);
  expect(words.length).toBeGreaterThan(most * 0.9);
  expect(words.length).toBeLessThanOrEqual(most + 1);
});

test('a few corrections are published although the burst is used up', () => {
  let corrects = false;
  const { words, publisher } = build(100, 8, () => corrects);
  function countAfterAsking(): number {
    for (let i = 0; i < 10; i++) {
      publisher.soon();
      vi.advanceTimersByTime(300);
    }
    return words.length;
  }
  expect(countAfterAsking()).toBe(4);
  corrects = true;
  expect(countAfterAsking()).toBe(8);
});
