/**
 * Directed scenarios of failures that hurt the users of other systems (test/lessons.md): rolling
 * restarts, and a process that stalls repeatedly.
 */
import { present } from '#base/assert.ts';
import { createDetectors } from '../detectors.ts';
import { objectionsOf } from '../predictions.ts';
import { certificate } from '../roster.ts';
import type { SimNode } from '../sim-node-api.ts';
import { type Cast, stageTiming } from '../staged-world.ts';
import type { World } from '../world.ts';
import type { Scenario } from './setup.ts';
import {
  acting,
  broken,
  consensusStatusOf,
  masters,
  otherThan,
  runFor,
  runUntil,
  withLeader,
  withStage,
} from './setup.ts';

const quick = { timing: { ...stageTiming, holdMs: 1000, voterGraceMs: 1000 } };
const bootMs = 1500;

/** The answer of `/safe-to-stop`, from the acting leader's view. */
function maySafelyStop(world: World, { id: peer }: SimNode): boolean {
  const leader = acting(world);
  return leader !== null && objectionsOf(leader, peer).length === 0;
}

function restart(world: World, node: SimNode): void {
  world.end(node.number, 'kill');
  world.queue.in(bootMs, () => world.start(node.number));
}

/**
 * The restart script proceeds as soon as it may. An answer can count on the node that just stopped
 * only within one lease; the agent covers that window with a stop reservation in the log.
 */
function gatedRestarts(seed: number): boolean {
  return withStage(
    seed,
    masters(3),
    (world) => {
      for (const node of [...world.nodes, ...world.nodes]) {
        if (!runUntil(world, 20_000, () => maySafelyStop(world, node)))
          broken(world, 'never-safe', `${node.id} may not stop, and nothing is wrong`);
        restart(world, node);
        const running = world.nodes.filter((one) => one.state() === 'running');
        if (running.length < 2)
          broken(world, 'quorum-lost', `${node.id} was told to stop, and ${running.length} run`);
        runFor(world, node.timing.leaseMs);
      }
      return true;
    },
    quick,
  );
}

/** Restarts that do not ask first lose the quorum for a while, but no node loses its vote. */
function hastyRestarts(seed: number): boolean {
  return withLeader(
    seed,
    masters(3),
    (world) => {
      runFor(world, 2000);
      const { voters } = consensusStatusOf(present(acting(world), 'a leader')).configuration;
      for (const node of world.nodes) {
        restart(world, node);
        runFor(world, 200);
      }
      if (acting(world) !== null) return false;
      if (!runUntil(world, bootMs + 5000, () => acting(world) !== null))
        broken(world, 'not-back', 'all are back, and nobody leads');
      const after = consensusStatusOf(present(acting(world), 'a leader')).configuration.voters;
      if (after.length < voters.length) broken(world, 'voters-lost', `${after} of ${voters}`);
      return true;
    },
    quick,
  );
}

/** A stalled node's own timers are late, so it is the one that might take the others for dead. */
function standstills(seed: number): boolean {
  const others: Cast[] = Array.from({ length: 17 }, (_, i) => ({
    certificate: certificate(`n${i + 3}`, 'leecher', 0),
    terms: [1],
  }));
  return withLeader(seed, [...masters(3), ...others], (world, leader) => {
    const { term } = consensusStatusOf(leader);
    const slow = otherThan(leader, world.nodes);
    const blames = createDetectors(world);
    runFor(world, 1500);
    // The node wakes only briefly, and stalls again while its probes are in flight.
    const rounds = [
      [700, 2],
      [700, 2],
      [700, 2],
      [2000, 700],
      [2000, 2],
      [2000, 700],
    ] as const;
    for (const [stillMs, awakeMs] of rounds) {
      slow.stop();
      runFor(world, stillMs);
      slow.resume();
      runFor(world, awakeMs);
    }
    const wrong = blames.find(({ peer }) => peer !== slow.id);
    if (wrong !== undefined)
      broken(
        world,
        'blames-others',
        `${slow.id} stood still, and ${wrong.by} blames ${wrong.peer}`,
      );
    if (acting(world) !== leader || consensusStatusOf(leader).term !== term)
      broken(world, 'toppled', `${slow.id} stood still, and ${leader.id} leads no more`);
    return true;
  });
}

export const lessonScenarios: readonly Scenario[] = [
  { name: 'a rolling restart that asks before each stop keeps the quorum', play: gatedRestarts },
  { name: 'a rolling restart that asks nobody loses no voter for good', play: hastyRestarts },
  { name: 'one of 20 that stands still again and again blames nobody else', play: standstills },
];
