/** When a daemon that runs with what no longer holds is started again, and on how many machines. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { createRollingRestart } from '#fleet/federation/rolling-restart.ts';
import { createTurnFleet } from '../restarts/turn-fleet.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const outdated = { code: 'outdated', text: 'another kubo' };
const everywhere = { code: 'outdated-everywhere', text: 'another key' };

function open(count: number) {
  const fleet = createTurnFleet();
  const machines = Array.from({ length: count }, (_, i) => fleet.machine(`peer-${i}`));
  const loops = machines.map((machine) =>
    createRollingRestart({
      ...machine,
      nowMs: fleet.nowMs,
      coolDownMs: 60_000,
      onFailure: (text) => expect.unreachable(text),
    }),
  );
  const kubos = machines.map(({ kubo }) => kubo);
  let awayMax = 0;
  /** Rounds two seconds apart up to this time. */
  async function until(endMs: number): Promise<void> {
    while (fleet.nowMs() <= endMs) {
      for (const loop of loops) {
        loop.check();
        loop.restartDue();
      }
      await vi.advanceTimersByTimeAsync(0);
      awayMax = Math.max(awayMax, kubos.filter(({ state }) => state !== 'running').length);
      await vi.advanceTimersByTimeAsync(2000);
    }
  }
  return { fleet, kubos, until, awayMax: () => awayMax };
}

function openOne(problem = outdated) {
  const { kubos, ...rest } = open(1);
  const kubo = Object.assign(kubos[0] ?? expect.unreachable(), {
    problems: [problem],
    problemsAfterStart: [problem],
    startMs: 0,
  });
  return { kubo, ...rest };
}

test('it is started again once the reason has lasted, and then once per cool-down', async () => {
  const { kubo, until } = openOne();
  await until(150_000);
  expect(kubo.restartsMs).toEqual([10_000, 70_000, 130_000]);
});

test('a reason that goes away in time restarts nobody', async () => {
  const { kubo, until } = openOne();
  await until(8000);
  kubo.problems = [];
  await until(12_000);
  kubo.problems = [outdated];
  await until(20_000);
  expect(kubo.restartsMs).toEqual([]);
});

test('a pause holds it back, and its end does not lose it', async () => {
  const { kubo, until } = openOne();
  kubo.held = 'paused';
  await until(40_000);
  expect(kubo.restartsMs).toEqual([]);
  kubo.held = null;
  await until(60_000);
  expect(kubo.restartsMs).toEqual([42_000]);
});

test("another member's reservation holds it back, and costs no cool-down", async () => {
  const { fleet, kubo, until } = openOne(everywhere);
  fleet.holder = 'other';
  await until(40_000);
  fleet.holder = null;
  await until(60_000);
  expect(kubo.restartsMs).toEqual([42_000]);
});

test('a second rotation does not wait for the cool-down of the first', async () => {
  const { kubo, until } = openOne(everywhere);
  kubo.problemsAfterStart = [];
  await until(18_000);
  kubo.problems = [everywhere];
  await until(40_000);
  expect(kubo.restartsMs).toEqual([10_000, 30_000]);
});

test('what changed on all machines restarts one after another, each once', async () => {
  const { kubos, until, awayMax } = open(7);
  for (const kubo of kubos) Object.assign(kubo, { problems: [everywhere], startMs: 20_000 });
  await until(300_000);
  expect(kubos.map(({ restartsMs }) => restartsMs.length)).toEqual(Array(7).fill(1));
  expect(awayMax()).toBe(1);
});
