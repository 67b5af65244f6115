/** Directed scenarios for the users' locks. */
import type { Ms } from '#base/brand.ts';
import { createPrng, type Prng } from '#base/prng.ts';
import { calmWeather, createFaults } from '../faults.ts';
import { type LockUsers, startLockUsers } from '../lock-users.ts';
import { clockRateErrorMax } from '../node-clock.ts';
import type { World } from '../world.ts';
import { acting, broken, masters, runFor, runUntil, type Scenario, withLeader } from './setup.ts';

const ttlMs: Ms = 5000;
const forEver = (): Ms => Number.POSITIVE_INFINITY;
const prompt = { ttlMs, rate: 1, delayMs: (): Ms => 1 };

const staged =
  (play: (world: World, users: LockUsers, prng: Prng) => boolean) =>
  (seed: number): boolean =>
    withLeader(seed, masters(3), (world) => {
      const prng = createPrng(seed);
      const users = startLockUsers(world, prng.fork());
      try {
        return play(world, users, prng);
      } finally {
        users.close();
      }
    });

function underFaults(world: World, users: LockUsers, prng: Prng): boolean {
  const slots = (): number[] => [0, 1, 2];
  const faults = createFaults({ world, prng: prng.fork(), weather: calmWeather, slots, only: [] });
  for (let count = 0; count < 5; count++)
    users.add({
      ttlMs,
      rate: 1 + prng.range(-clockRateErrorMax, clockRateErrorMax),
      jobMs: () => prng.pick([200, 2000, 8000]),
      delayMs: () => (prng.chance(0.06) ? prng.range(0, 2 * ttlMs) : prng.range(0, 20)),
    });
  for (let episode = 0; episode < 12; episode++) {
    faults.strike();
    runFor(world, 8000);
  }
  return users.tally.started > 5;
}

function throughElections(world: World, users: LockUsers): boolean {
  for (let count = 0; count < 2; count++) users.add({ ...prompt, jobMs: forEver });
  for (let election = 0; election < 5; election++) {
    runFor(world, 3000);
    const leader = acting(world);
    if (leader === null) return false;
    world.end(leader.number, 'kill');
    runUntil(world, 5000, () => acting(world) !== null);
    world.start(leader.number);
  }
  const { started, interrupted } = users.tally;
  if (started !== 1 || interrupted > 0)
    broken(world, 'job-interrupted', `${started} jobs started, and ${interrupted} were ended`);
  return true;
}

/** The holder's clock is as slow, and the leader's as fast, as the design allows. */
function withWorstClocks(world: World, users: LockUsers): boolean {
  const longMs: Ms = 30_000;
  for (const node of world.nodes) node.clock.setRate(world.queue.nowMs(), 1 + clockRateErrorMax);
  const rate = 1 - clockRateErrorMax;
  users.add({ ...prompt, ttlMs: longMs, rate, jobMs: forEver, tardiness: () => 100 });
  runFor(world, 1000);
  users.add({ ...prompt, jobMs: forEver });
  if (!runUntil(world, longMs + 3000, () => users.tally.started === 2))
    broken(world, 'no-take-over', 'the lock of a dead holder stays');
  return true;
}

/** The first holder neither renews nor releases in time. The others release at once. */
function withHolds(world: World, users: LockUsers): boolean {
  const holdMs: Ms = 3 * ttlMs;
  users.add({ ...prompt, holdMs, jobMs: forEver, tardiness: () => 100 });
  runFor(world, 1000);
  users.add({ ...prompt, holdMs, jobMs: () => 100 });
  if (!runUntil(world, 2 * holdMs + 5000, () => users.tally.started === 3))
    broken(world, 'no-take-over', 'a lock stays after its hold');
  return true;
}

export const lockScenarios: readonly Scenario[] = [
  { name: 'jobs under one lock never overlap', play: staged(underFaults) },
  { name: 'an election interrupts no locked job', play: staged(throughElections) },
  {
    name: "a dead holder's lock is taken over after its job is gone",
    play: staged(withWorstClocks),
  },
  { name: 'a hold outlasts a dead holder and a release', play: staged(withHolds) },
];
