/** The scrub reads every copy once per period, and everything at once after damage. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { AgentError } from '../../../../src/base/error.ts';
import {
  createScrub,
  type Scrub,
  type ScrubState,
} from '../../../../src/replication/holder/scrub.ts';
import { createFakeEngine } from '../fake-engine.ts';

vi.mock('node:timers/promises', () => ({ setTimeout: async () => undefined }));

const periodMs = 1_000_000;
let scrub: Scrub;
beforeEach(() => void vi.useFakeTimers());
afterEach(async () => {
  await scrub.stop();
  vi.useRealTimers();
});

function setUp(stored: { state: ScrubState | null } = { state: null }) {
  const engine = createFakeEngine();
  for (let i = 0; i < 100; i++) engine.set(`pin${String(i).padStart(3, '0')}`, 'pinned');
  const urgency: boolean[] = [];
  scrub = createScrub({
    engine,
    periodMs,
    wallMs: Date.now,
    total: async () => 100,
    load: () => stored.state,
    save: async (state) => {
      stored.state = { ...state };
    },
    onUrgency: () => urgency.push(scrub.isUrgent()),
    onFailure: (_, error) => expect.fail(String(error)),
  });
  scrub.start();
  return { engine, urgency, stored };
}

test('it spreads one pass over the period, and goes on after a restart', async () => {
  const first = setUp();
  await vi.advanceTimersByTimeAsync(periodMs / 2 + 1);
  expect(scrub.progress()).toMatchObject({ checked: 50, total: 100, finishedAt: null });
  await scrub.stop();
  const second = setUp(first.stored);
  await vi.advanceTimersByTimeAsync(periodMs / 2 + 5000);
  expect(scrub.progress().finishedAt).not.toBeNull();
  expect(new Set([...first.engine.asked, ...second.engine.asked]).size).toBe(100);
  expect(second.engine.asked.length).toBeLessThan(60);
});

test('damage makes it read all copies at once', async () => {
  const { engine, urgency } = setUp();
  vi.spyOn(engine, 'verify').mockRejectedValueOnce(new AgentError('damaged', 'a flipped bit'));
  await vi.advanceTimersByTimeAsync(periodMs / 100 + 1000);
  expect(urgency).toEqual([true, false]);
  expect(new Set(engine.asked).size).toBe(100);
});
