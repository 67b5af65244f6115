/**
 * Runs one seed of replication. A cluster forms, and users add, remove and edit content under the
 * faults of the consensus simulation and those of the stores. Then the faults stop, except that one
 * store may stay down, and the copies must come to rest.
 */
import type { Ms } from '#base/brand.ts';
import { createPrng, type Prng } from '#base/prng.ts';
import { explainUnrest } from '../convergence.ts';
import { asSimFailure, type SimFailure } from '../failure.ts';
import { createFaults } from '../faults.ts';
import { createSimMaintenance } from '../maintenance.ts';
import { createOperator } from '../operator.ts';
import { createRoster, type Roster } from '../roster.ts';
import {
  form,
  repeat,
  reportOfSeed,
  runWhile,
  type SeedOptions,
  type SeedReport,
  unrest,
} from '../run-seed.ts';
import { createSeedPlan, type SeedPlan } from '../seed-plan.ts';
import { createWorld } from '../world.ts';
import { explainUnsettledCopies, isStuck, workingNodes } from './convergence.ts';
import { createEditUsers, type EditUsers } from './edit-users.ts';
import { type Fleet, startFleet } from './fleet.ts';
import { lowLimits } from './settings.ts';
import { createStoreFaults } from './store-faults.ts';
import { createUsers, type Users } from './users.ts';
import { askAboutStop, watchLeaders } from './watch-leaders.ts';

const votingCounts = [2, 3, 3, 3, 4, 4, 5];
const chaosMs: readonly Ms[] = [10_000, 15_000, 15_000, 30_000];
/** Unequal disks make copies move all the time. All content fits on each. */
const capacities = [1e6, 3e6, 2e7];
const consensusSettleMsMax: Ms = 700_000;
const copiesSettleMsMax: Ms = 90_000;

interface Run {
  readonly fleet: Fleet;
  readonly plan: SeedPlan;
  readonly roster: Roster;
  readonly users: Users;
  /** null in the seeds without edits. */
  readonly editUsers: EditUsers | null;
  readonly prng: Prng;
}

/** Returns the number of fault episodes. */
function burn({ fleet, plan, roster, users, editUsers, prng }: Run, options: SeedOptions): number {
  const { world } = fleet;
  const only = options.faults ?? [];
  const { weather } = plan;
  const faults = createFaults({ world, prng: prng.fork(), weather, only, slots: roster.active });
  const storeFaults = createStoreFaults(fleet, prng.fork());
  const maintenance = createSimMaintenance(world, prng.fork());
  let isOver = false;
  let episodes = 0;
  const every = (meanMs: Ms, run: () => void): void =>
    repeat(
      world,
      () => prng.range(0.1, 1.9) * meanMs,
      () => isOver,
      run,
    );
  for (const { strike } of [faults, storeFaults])
    every(plan.chaosMs / prng.pick([2, 5, 12]), () => {
      episodes += 1;
      strike();
    });
  every(prng.pick([250, 600, 600]), users.act);
  if (editUsers !== null) every(prng.pick([100, 400]), editUsers.act);
  every(2000, () => {
    for (const leader of fleet.leaders()) askAboutStop(fleet, leader, prng.pick(world.nodes).id);
  });
  every(9000, roster.change);
  every(plan.checkpointMs, () => prng.pick(world.nodes).checkpoint(plan.keepEntries));
  if (plan.maintained) every(7000, maintenance.act);
  world.network.setWeather(weather);
  world.queue.runUntil(world.queue.nowMs() + plan.chaosMs);
  isOver = true;
  faults.stopAll();
  storeFaults.stopAll();
  maintenance.finish();
  const why = (): string | null => maintenance.unrest() ?? explainUnrest(world, null);
  if (!runWhile(world, consensusSettleMsMax, () => why() !== null)) throw unrest(world, `${why()}`);
  return episodes;
}

function settle({ fleet, users, editUsers, prng }: Run): void {
  const { world } = fleet;
  const working = workingNodes(fleet);
  if (working.length > 1 && prng.chance(0.4)) {
    const node = prng.pick(working);
    world.trace.line(world.queue.nowMs(), () => `--- the store of ${node.id} stays down`);
    fleet.diskOf(node).isDown = true;
  }
  // Every pin that is stuck may be an exception for good, and the lists have room for three.
  const removeStuck = (): void => {
    const stuck = [...fleet.pins.all().values()].filter((pin) => isStuck(fleet, pin));
    for (const { cid } of stuck.slice(1)) {
      const [holds] = fleet.query('holds.get', { cids: [cid] });
      for (const name of holds?.names ?? []) editUsers?.removeName(name);
      if (holds?.names.length === 0) users.remove(cid);
    }
  };
  repeat(
    world,
    () => 3000,
    () => false,
    removeStuck,
  );
  const why = (): string | null => explainUnsettledCopies(fleet, users.unsettled);
  // A cluster that the faults have left without a possible leader repairs nothing.
  if (fleet.acting() === null) return;
  if (!runWhile(world, copiesSettleMsMax, () => why() !== null)) throw unrest(world, `${why()}`);
}

export function runReplicationSeed(seed: number, options: SeedOptions = {}): SeedReport {
  const prng = createPrng(seed).fork();
  const plan = { ...createSeedPlan(prng, votingCounts), chaosMs: prng.pick(chaosMs) };
  const world = createWorld({ ...plan, seed, keepTrace: options.keepTrace ?? false });
  const operator = createOperator(world, prng.fork());
  const roster = createRoster({ world, operator, prng: prng.fork(), spare: plan.spare });
  const limits = lowLimits(() => 3 + prng.int(5));
  const fleet = startFleet(world, prng.fork(), limits);
  if (prng.chance(0.6))
    for (const node of world.nodes) fleet.diskOf(node).capacity = prng.pick(capacities);
  const users = createUsers(fleet, prng.fork());
  const editUsers = seed % 2 === 1 ? createEditUsers(fleet, prng.fork()) : null;
  if (editUsers !== null)
    fleet.copiesDefault = { min: prng.pick([1, 2, 2]), max: prng.pick([2, 3]) };
  const run = { fleet, plan, roster, users, editUsers, prng };
  let failure: SimFailure | null = null;
  let episodes = 0;
  try {
    form(world, plan, roster);
    watchLeaders(fleet, prng.fork(), 200);
    episodes = burn(run, options);
    settle(run);
    world.settle();
  } catch (thrown) {
    failure = asSimFailure(thrown, world.queue.nowMs());
  }
  const copies = { adds: users.adds(), edits: fleet.edits.acknowledged(), ...fleet.checks.tally };
  const report = { ...reportOfSeed(world, world.clients, { seed, failure, episodes }), copies };
  fleet.close();
  world.close();
  return report;
}
