import { expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import { createFailureLog } from '#cluster/telemetry/failure-log.ts';

function setUp() {
  let monoMs = 0;
  let count = 0;
  const told: number[] = [];
  const clock = { now: () => ({ monoMs, skippedMs: 0 }), wallMs: () => 0 };
  const fail = createFailureLog({
    clock,
    count: () => {
      count += 1;
    },
    report: () => told.push(monoMs / 1000),
  });
  /** Fails every second for so long. */
  const failFor = (seconds: number): void => {
    for (const endMs = monoMs + seconds * 1000; monoMs < endMs; monoMs += 1000)
      fail('it did not work', new AgentError('unavailable', 'away'));
  };
  const wait = (seconds: number): void => {
    monoMs += seconds * 1000;
  };
  return { told, failFor, wait, count: () => count };
}

test('a lasting failure is logged at once, then ever more rarely, and always counted', () => {
  const { told, failFor, count } = setUp();
  failFor(86_400);
  expect(told.slice(0, 4)).toEqual([0, 10, 50, 210]);
  expect(told.length).toBeGreaterThan(100);
  expect(told.length).toBeLessThan(200);
  expect(count()).toBe(86_400);
});

test('a failure that returns after a while is logged at once', () => {
  const { told, failFor, wait } = setUp();
  failFor(60);
  wait(600);
  failFor(11);
  expect(told).toEqual([0, 10, 50, 660, 670]);
});
