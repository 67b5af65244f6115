/**
 * Runs one seed. A cluster forms and runs under faults for at least 30 simulated seconds, 200
 * proposals and 5 fault episodes. Then the faults stop, and the cluster must converge.
 */
import { present } from '#base/assert.ts';
import type { Ms } from '#base/brand.ts';
import { createPrng, type Prng } from '#base/prng.ts';
import { createCertificateAging } from './certificate-aging.ts';
import { type Client, createSimClient } from './client.ts';
import { explainUnrest } from './convergence.ts';
import { asSimFailure, SimFailure } from './failure.ts';
import { createFaults, type FaultKind, type Faults } from './faults.ts';
import type { LastAct, Undertaking } from './final-phase.ts';
import { createLostMajority } from './lost-majority.ts';
import { createSimMaintenance, type Maintenance } from './maintenance.ts';
import { createOperator, type Operator } from './operator.ts';
import { backUpLater, createRestoredCluster } from './restored-cluster.ts';
import { createRoster, type Roster } from './roster.ts';
import { createSeedPlan, type SeedPlan } from './seed-plan.ts';
import { createWorld, type World } from './world.ts';

export interface SeedReport {
  readonly seed: number;
  readonly failure: SimFailure | null;
  readonly hash: string;
  readonly nodes: number;
  readonly simulatedMs: Ms;
  readonly proposals: number;
  readonly acknowledged: number;
  readonly reads: number;
  readonly episodes: number;
  readonly terms: number;
  readonly handOvers: number;
  readonly ordersExecuted: number;
  readonly ordersRefused: number;
  readonly snapshots: number;
  readonly jointChanges: number;
  readonly damaged: number;
  readonly newEpochs: number;
  readonly restored: number;
  /**
   * In a seed of replication: acknowledged adds and edits, and the checked deletions and copies.
   */
  readonly copies?: Readonly<Record<'adds' | 'edits' | 'drops' | 'releases' | 'shown', number>>;
  readonly trace: readonly string[];
}

export interface SeedOptions {
  readonly keepTrace?: boolean;
  /** Only these kinds of trouble. */
  readonly faults?: readonly FaultKind[];
}

const formationMsMax: Ms = 60_000;
const chaosMsMax: Ms = 150_000;
const proposalsMin = 200;
/** The doubled cool-down of take-overs may last ten minutes. */
const settleMsMax: Ms = 700_000;

export function runWhile(
  world: World,
  limitMs: Ms,
  going: () => boolean,
  stepMs: Ms = 100,
): boolean {
  const untilMs = world.queue.nowMs() + limitMs;
  while (going()) {
    if (world.queue.nowMs() >= untilMs) return false;
    world.queue.runUntil(world.queue.nowMs() + stepMs);
  }
  return true;
}

export function unrest(world: World, what: string): SimFailure {
  const states = world.nodes.map((node) => {
    const status = node.core()?.status(node.now());
    const old = node.epoch === world.epoch() ? '' : ' in the old epoch';
    if (status === undefined) return `${node.id} ${node.damage() ?? 'absent'}${old}`;
    const { state, term, leader, commitIndex, appliedIndex, lastIndex } = status;
    const { voters, outgoing } = status.configuration;
    return (
      `${node.id}(${node.certificate.rank})${old} ${state} term ${term} leader ${leader} ` +
      `log ${lastIndex} ` +
      `commit ${commitIndex} applied ${appliedIndex} voters ${voters} | ${outgoing ?? '-'}`
    );
  });
  const detail = `${what}\n  ${states.join('\n  ')}`;
  return new SimFailure('liveness', 'no-rest', detail, world.queue.nowMs());
}

/** Something that happens again and again until `over`. */
export function repeat(world: World, nextMs: () => Ms, over: () => boolean, run: () => void): void {
  const { queue } = world;
  queue.in(nextMs(), () => {
    if (over()) return;
    run();
    repeat(world, nextMs, over, run);
  });
}

export function form(world: World, plan: SeedPlan, roster: Roster): void {
  const first = present(world.nodes[0], 'the first node');
  first.bootstrap = true;
  first.admitted = true;
  let formed = 0;
  for (const number of plan.founders) roster.admit(number, () => formed++);
  if (!runWhile(world, formationMsMax, () => formed < plan.founders.length))
    throw unrest(world, `the cluster does not form: ${formed} of ${plan.founders.length} admitted`);
  const wanted = plan.founders.map((number) => present(world.nodes[number], 'a founder').id);
  if (!runWhile(world, formationMsMax, () => explainUnrest(world, wanted) !== null))
    throw unrest(world, `after forming: ${explainUnrest(world, wanted)}`);
}

function makeClients(world: World, plan: SeedPlan): Client[] {
  const thinkMs = (plan.chaosMs / 260) * plan.clients * 0.8;
  const nodes = () => world.nodes.filter((node) => node.admitted && node.epoch === world.epoch());
  return Array.from({ length: plan.clients }, () => createSimClient(world, thinkMs, nodes));
}

interface Burning {
  readonly roster: Roster;
  readonly faults: Faults;
  readonly clients: readonly Client[];
  readonly maintenance: Maintenance;
}

function burn(world: World, plan: SeedPlan, burning: Burning): number {
  const { prng, queue } = world;
  const { roster, faults, clients, maintenance } = burning;
  let over = false;
  let strikes = 0;
  const every = (nextMs: () => Ms, run: () => void): void => repeat(world, nextMs, () => over, run);
  const between = (min: Ms, max: Ms) => (): Ms => prng.range(min, max);
  const meanMs = plan.chaosMs / plan.episodes;
  every(
    () => prng.range(0.2, 1.6) * meanMs,
    () => {
      strikes += 1;
      faults.strike();
    },
  );
  every(between(1500, 9000), () => roster.change());
  every(between(20, 120), () => world.giveOrder(prng.int(world.nodes.length)));
  every(between(500, 5000), () => world.disturb(prng.int(world.nodes.length)));
  every(
    () => plan.checkpointMs * prng.range(0.5, 1.5),
    () => prng.pick(world.nodes).checkpoint(plan.keepEntries),
  );
  if (plan.maintained) {
    every(between(1000, 8000), maintenance.act);
    every(between(150, 900), maintenance.allocate);
  }
  for (const client of clients) client.start();
  const startMs = queue.nowMs();
  const enough = (): boolean =>
    queue.nowMs() - startMs >= plan.chaosMs &&
    world.clients.proposals() >= proposalsMin &&
    strikes >= 5;
  runWhile(world, chaosMsMax, () => !enough());
  over = true;
  return strikes;
}

interface Ending {
  readonly faults: Faults;
  readonly clients: readonly Client[];
  readonly people: Undertaking;
}

function settle(world: World, { faults, clients, people }: Ending): void {
  faults.stopAll();
  for (const client of clients) client.finish();
  people.finish();
  const why = (): string | null => people.unrest() ?? explainUnrest(world, null);
  const calm = (): boolean => clients.every((client) => client.idle()) && why() === null;
  if (runWhile(world, settleMsMax, () => !calm())) return;
  const waiting = clients.filter((client) => !client.idle()).length;
  throw unrest(world, `${waiting} clients wait; ${why()}`);
}

type MakeAct = (prng: Prng) => LastAct;

/** Prepared before the faults begin, because some last acts need state from that time. */
function prepareLastAct(world: World, plan: SeedPlan, prng: Prng): MakeAct | null {
  switch (plan.lastAct) {
    case 'lost-majority':
      return (own) => createLostMajority(world, own);
    case 'restored-cluster': {
      const backup = backUpLater(world, prng, prng.range(0, plan.chaosMs));
      return (own) => createRestoredCluster(world, own, backup);
    }
    case 'passing-years':
      return (own) => createCertificateAging(world, own);
    case null:
      return null;
  }
}

function playLastAct(world: World, plan: SeedPlan, makeAct: MakeAct, operator: Operator): void {
  const prng = world.prng.fork();
  if (
    !runWhile(world, settleMsMax, () => operator.busy() > 0 || explainUnrest(world, null) !== null)
  )
    throw unrest(world, `before the last act: ${explainUnrest(world, null)}`);
  const act = makeAct(prng.fork());
  if (!act.begin()) return;
  const clients = makeClients(world, plan);
  for (const client of clients) client.start();
  const faults = createFaults({
    world,
    prng: prng.fork(),
    weather: plan.weather,
    only: [],
    slots: act.slots,
  });
  act.burn(faults);
  settle(world, { faults, clients, people: act });
}

/** `checks` are those of the first epoch. A new epoch replaces them in the world. */
export function reportOfSeed(
  world: World,
  checks: World['clients'],
  run: Pick<SeedReport, 'seed' | 'failure' | 'episodes'>,
): SeedReport {
  return {
    ...run,
    hash: world.trace.hash(),
    nodes: world.nodes.length,
    simulatedMs: world.queue.nowMs(),
    proposals: checks.proposals(),
    reads: checks.reads(),
    acknowledged: checks.acknowledged(),
    terms: world.leadership.leaderTerms(),
    handOvers: world.leadership.handOvers(),
    ordersExecuted: world.orders.executed,
    ordersRefused: world.orders.refused,
    snapshots: world.tally.snapshots,
    damaged: world.tally.damaged.size,
    newEpochs: world.tally.newEpochs,
    restored: world.tally.restored,
    jointChanges: world.configurations.changes(),
    trace: world.trace.lines(),
  };
}

export function runSeed(seed: number, options: SeedOptions = {}): SeedReport {
  const planned = createPrng(seed).fork();
  const plan = createSeedPlan(planned);
  const world = createWorld({ ...plan, seed, keepTrace: options.keepTrace ?? false });
  const { queue, prng, clients: checks } = world;
  const operator = createOperator(world, prng.fork());
  const roster = createRoster({ world, operator, prng: prng.fork(), spare: plan.spare });
  const faults = createFaults({
    world,
    prng: prng.fork(),
    weather: plan.weather,
    only: options.faults ?? [],
    slots: roster.active,
  });
  const clients = makeClients(world, plan);
  const maintenance = createSimMaintenance(world, prng.fork());
  const burning = { roster, faults, clients, maintenance };
  let failure: SimFailure | null = null;
  let episodes = 0;
  try {
    form(world, plan, roster);
    world.network.setWeather(plan.weather);
    const makeAct = prepareLastAct(world, plan, planned);
    episodes = burn(world, plan, burning);
    settle(world, { faults, clients, people: maintenance });
    if (makeAct !== null) playLastAct(world, plan, makeAct, operator);
    world.settle();
  } catch (thrown) {
    failure = asSimFailure(thrown, queue.nowMs());
  }
  const report = reportOfSeed(world, checks, { seed, failure, episodes });
  world.close();
  return report;
}
