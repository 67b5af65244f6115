/** Words about the own health leave one by one, and news stays news. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { createSpeaker } from '../../../src/health/publisher.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function build(members = 5, doubt = 0) {
  const words: { atMs: number; again: boolean }[] = [];
  const speaker = createSpeaker({
    nowMs: () => Date.now(),
    members: () => members,
    doubt: () => doubt,
    say: async (again) => void words.push({ atMs: Date.now() - startMs, again }),
    onFailure: (error) => {
      throw error;
    },
  });
  const startMs = Date.now();
  return { words, speaker };
}

test('what is asked for within a moment is said once, as news if any of it was', () => {
  const { words, speaker } = build();
  speaker.soon(false);
  speaker.soon();
  vi.advanceTimersByTime(10);
  speaker.soon(false);
  speaker.soon(false);
  vi.advanceTimersByTime(1000);
  expect(words).toEqual([
    { atMs: 0, again: false },
    { atMs: 200, again: true },
  ]);
});

test('the last word is news, and nothing follows it', async () => {
  const { words, speaker } = build();
  speaker.soon(false);
  await speaker.end();
  speaker.soon();
  vi.advanceTimersByTime(1000);
  expect(words).toEqual([{ atMs: 0, again: false }]);
});

test.each([
  [16, 0, 300],
  [16, 8, 300],
  [100, 0, 12],
  [100, 8, 4],
])('one of %i members with doubt %i that never stops asking', (members, doubt, most) => {
  const { words, speaker } = build(members, doubt);
  for (let ms = 0; ms < 60_000; ms += 20) {
    speaker.soon();
    vi.advanceTimersByTime(20);
  }
  // The first ones leave as soon as ever: a single death is told at once.
  expect(words.slice(0, 4).map(({ atMs }) => atMs)).toEqual([0, 200, 400, 600]);
  expect(words.length).toBeGreaterThan(most * 0.9);
  expect(words.length).toBeLessThanOrEqual(most + 1);
});
