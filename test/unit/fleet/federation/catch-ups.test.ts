/** The time limits of a catch-up, on a fake clock. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { createCatchUps } from '#fleet/federation/catch-ups.ts';

beforeEach(() => {
  vi.useFakeTimers();
});
afterEach(() => {
  vi.useRealTimers();
});

/** Asks for a catch-up while the service is in a start that never ends. */
function askDuringStart() {
  const triggerRound = vi.fn();
  const aborter = new AbortController();
  const catchUps = createCatchUps({ isServiceStarting: () => true, triggerRound });
  return { catchUps, triggerRound, aborter, answer: catchUps.ask(aborter.signal) };
}

test('a service that is still starting after 30 s gives the failure of the next round', async () => {
  const { catchUps, triggerRound, answer } = askDuringStart();
  await vi.advanceTimersByTimeAsync(29_999);
  expect(catchUps.begin()).toBe(false);
  expect(triggerRound).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(1);
  expect(triggerRound).toHaveBeenCalledOnce();
  expect(catchUps.begin()).toBe(true);
  catchUps.end('the service is starting');
  expect(await answer).toBe('the service is starting');
});

test('the wait for the start counts towards the limit of 45 s', async () => {
  const { answer } = askDuringStart();
  await vi.advanceTimersByTimeAsync(45_000);
  expect(await answer).toBe("the leader's mirror: no answer within 45000 ms");
});

test('a stop of the agent ends the wait, and triggers no round', async () => {
  const { triggerRound, aborter, answer } = askDuringStart();
  aborter.abort();
  expect(await answer).toBe("the leader's mirror: the agent is stopping");
  await vi.advanceTimersByTimeAsync(45_000);
  expect(triggerRound).not.toHaveBeenCalled();
});
