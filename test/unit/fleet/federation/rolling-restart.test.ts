/** When a daemon that runs with what no longer holds is started again, and on how many machines. */
import { expect, test } from 'vitest';
import type { Daemons } from '../../../../src/daemons/local-daemons.ts';
import { createLockServer } from '../../../../src/fleet/federation/restart-lock.ts';
import { createRollingRestart } from '../../../../src/fleet/federation/rolling-restart.ts';

const outdated = { code: 'outdated', text: 'another kubo' };
const everywhere = { code: 'outdated-everywhere', text: 'another key' };

type Report = Parameters<typeof createRollingRestart>[0]['lock']['report'];

/** One machine with a kubo that needs `startMs` to come back, which then has no problem any more. */
function machine(nowMs: () => number, tell: Report, startMs = 0) {
  const kubo = { held: null as string | null, problems: [outdated], lasts: true };
  const restarts: number[] = [];
  const state = () => (nowMs() - (restarts.at(-1) ?? -1e9) < startMs ? 'starting' : 'running');
  const view = () => ({
    type: 'ipfs',
    mode: 'managed',
    state: state(),
    held: kubo.held,
    desired: 'started',
    finding: { problems: kubo.problems },
  });
  const ask = async (): Promise<void> => {
    restarts.push(nowMs());
    if (!kubo.lasts) kubo.problems = [];
  };
  const renewal = createRollingRestart({
    daemons: () =>
      ({ one: () => ({ view, ask }), views: () => [view()] }) as unknown as Pick<
        Daemons,
        'one' | 'views'
      >,
    nowMs,
    coolDownMs: 60_000,
    lock: { report: tell },
    event: () => undefined,
    onFailure: (text, error) => {
      throw new Error(text, { cause: error });
    },
  });
  const round = async (): Promise<void> => {
    renewal.check();
    await renewal.restartDue();
    await new Promise(setImmediate);
  };
  return { kubo, restarts, state, round };
}

function open() {
  let nowMs = 0;
  const one = machine(
    () => nowMs,
    async () => {
      throw new Error('what concerns one machine alone asks nobody');
    },
  );
  /** Rounds two seconds apart up to this time. */
  const until = async (endMs: number): Promise<void> => {
    for (; nowMs <= endMs; nowMs += 2000) await one.round();
  };
  return { ...one, until };
}

test('it is started again once the reason has lasted, and then once per cool-down', async () => {
  const { restarts, until } = open();
  await until(150_000);
  expect(restarts).toEqual([10_000, 70_000, 130_000]);
});

test('a reason that goes away in time restarts nobody', async () => {
  const { kubo, restarts, until } = open();
  await until(8000);
  kubo.problems = [];
  await until(12_000);
  kubo.problems = [outdated];
  await until(20_000);
  expect(restarts).toEqual([]);
});

test('a pause holds it back, and its end does not lose it', async () => {
  const { kubo, restarts, until } = open();
  kubo.held = 'paused';
  await until(40_000);
  expect(restarts).toEqual([]);
  kubo.held = null;
  await until(60_000);
  expect(restarts).toEqual([42_000]);
});

function cluster(count: number, startMs: number) {
  const now = { ms: 0, term: 3 };
  const nowMs = () => now.ms;
  let lockServer = createLockServer(nowMs);
  const machines = Array.from({ length: count }, (_, i) =>
    machine(nowMs, async (step) => lockServer(`peer-${i}`, step, now.term), startMs),
  );
  for (const { kubo } of machines) Object.assign(kubo, { problems: [everywhere], lasts: false });
  let awayMax = 0;
  const until = async (done: () => boolean): Promise<void> => {
    for (const endMs = now.ms + 3_600_000; !done() && now.ms < endMs; now.ms += 2000) {
      for (const { round } of machines) await round();
      awayMax = Math.max(awayMax, machines.filter(({ state }) => state() !== 'running').length);
    }
  };
  const restarted = () => machines.filter(({ restarts }) => restarts.length > 0).length;
  return {
    machines,
    until,
    restarted,
    awayMax: () => awayMax,
    now,
    newLeader: () => {
      lockServer = createLockServer(nowMs);
      now.term += 1;
    },
  };
}

test('what changed on all machines restarts one after another, each once', async () => {
  const { machines, until, restarted, awayMax } = cluster(7, 20_000);
  await until(() => restarted() === 7);
  expect(machines.map(({ restarts }) => restarts.length)).toEqual(Array(7).fill(1));
  expect(awayMax()).toBe(1);
});

test('a new leader gives no second turn while a machine that has one is at it', async () => {
  const { until, restarted, awayMax, newLeader } = cluster(4, 40_000);
  for (let i = 1; i <= 4; i++) {
    await until(() => restarted() === i);
    newLeader();
  }
  expect(awayMax()).toBe(1);
});

test('who has the turn and goes silent, or does not come back, holds up the others for a while', async () => {
  const silent = cluster(3, 20_000);
  await silent.until(() => silent.restarted() === 1);
  const first = silent.machines.find(({ restarts }) => restarts.length > 0);
  Object.assign(first ?? {}, { round: async () => undefined });
  await silent.until(() => silent.restarted() === 3);
  expect(silent.restarted()).toBe(3);
  const broken = cluster(2, 1e8);
  await broken.until(() => broken.restarted() === 2);
  expect(broken.restarted()).toBe(2);
  expect(broken.now.ms).toBeGreaterThan(300_000);
});
