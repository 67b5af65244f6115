/**
 * Directed scenarios cover situations that random seeds reach too rarely. Every run of seeds starts
 * with all of them. A scenario that depends on who campaigns first is tried with several seeds, and
 * must play out at least once.
 */

import { present } from '#base/assert.ts';
import type { Ms } from '#base/brand.ts';
import { createSimClient } from '../client.ts';
import { asSimFailure, SimFailure } from '../failure.ts';
import { certificate } from '../roster.ts';
import type { SimNode } from '../sim-node-api.ts';
import type { World } from '../world.ts';
import { backupScenarios } from './backup.ts';
import { ballotScenarios } from './ballot.ts';
import { certificateScenarios } from './certificate.ts';
import { lessonScenarios } from './lesson.ts';
import { lockScenarios } from './lock.ts';
import { operationScenarios } from './operation.ts';
import { predictionScenarios } from './prediction.ts';
import { roleScenarios } from './role.ts';
import type { Scenario } from './setup.ts';
import {
  acting,
  cutBothWays,
  masters,
  nodeAt,
  otherThan,
  runUntil,
  withLeader,
  withStage,
} from './setup.ts';
import { slowLinkScenarios } from './slow-link.ts';

export interface ScenarioResult {
  readonly name: string;
  readonly failure: SimFailure | null;
}

const timesPlayed = 4;
const seedsMax = 30;

/**
 * A candidate without a promise of its own waits for one grant. The voter whose promise blocks it
 * restarts, no longer hears a leader, and is asked again immediately.
 */
function restartedVoter(seed: number, leaseMsLongest: Ms): boolean {
  const cast = masters(3, { hardState: { leaseMsLongest } });
  return withLeader(seed, cast, (world, { number: leader }) => {
    const { network, queue } = world;
    const [voter, candidate] = [0, 1, 2].filter((number) => number !== leader) as [number, number];
    cutBothWays(world, leader, candidate, true);
    network.reset(leader, candidate);
    queue.runUntil(queue.nowMs() + 1500);
    if (acting(world)?.number !== leader) return false;
    cutBothWays(world, leader, voter, true);
    world.end(voter, 'kill');
    world.start(voter);
    queue.runUntil(queue.nowMs() + 1500);
    return true;
  });
}

/** A candidate fetches the entries that it lacks, and follows a leader before the answer. */
function lateFetch(seed: number): boolean {
  const voted = { hardState: { term: 2 } };
  const cast = [...masters(2, voted), { ...present(masters(3)[2], 'the third'), terms: [1, 2] }];
  return withStage(seed, cast, (world) => {
    const { network, queue } = world;
    let asked = false;
    // Only the node with the longest log gets through, and only to the candidate.
    cutBothWays(world, 0, 1, true);
    network.setCut(2, 1, true);
    world.observer.tap((node, _, message) => {
      if (node.number !== 0 || message.type !== 'fetch' || message.purpose !== 'suffix') return;
      asked = true;
      network.setSlow(2, 2000);
    });
    if (!runUntil(world, 3000, () => asked)) return false;
    cutBothWays(world, 0, 1, false);
    const followed = runUntil(
      world,
      1900,
      () => nodeAt(world, 1).core()?.status(nodeAt(world, 1).now()).state === 'leader',
    );
    queue.runUntil(queue.nowMs() + 4000);
    return followed;
  });
}

/** Figure 8 of the Raft paper: an old entry on a majority may still be overwritten. */
function oldEntry(seed: number): boolean {
  const padding = { term: 2, bytes: 600_000 };
  const base = masters(5, { hardState: { term: 3 } });
  const terms = [[1, 2], [1, 2], [1], [1], [1, 3]];
  const cast = base.map((item, number) => ({ ...item, terms: terms[number] ?? [1], padding }));
  return withStage(seed, cast, (world) => {
    const { network, queue } = world;
    world.end(3, 'kill');
    world.end(4, 'kill');
    let held = false;
    world.observer.tap((node, to, message) => {
      if (node.number !== 2 || message.type !== 'append-reply' || message.match !== 3) return;
      const leader = world.node(to);
      if (leader === null || held) return;
      held = true;
      network.setCut(leader.number, 2, true);
    });
    if (!runUntil(world, 4000, () => held)) return false;
    queue.runUntil(queue.nowMs() + 20);
    world.end(0, 'kill');
    world.end(1, 'kill');
    network.healAll();
    world.start(3);
    world.start(4);
    const elected = runUntil(world, 6000, () => acting(world) !== null);
    queue.runUntil(queue.nowMs() + 500);
    return elected;
  });
}

/** A higher rank receives a candidate's requests but cannot win: its veto must time out. */
function deafHigherRank(seed: number): boolean {
  const ranks = [2, 1, 0, 0, 0];
  const cast = ranks.map((within, number) => ({
    certificate: certificate(`n${number}`, number < 2 ? 'master' : 'worker', within),
    terms: [1],
  }));
  return withStage(seed, cast, (world) => {
    if (!runUntil(world, 8000, () => acting(world) !== null)) return false;
    world.queue.runUntil(world.queue.nowMs() + 1000);
    const leader = present(acting(world), 'a leader').number;
    if (leader === 1) return false;
    const others = [0, 2, 3, 4].filter((number) => number !== leader);
    const [hub, spoke, gone] = others as [number, number, number];
    cutBothWays(world, 1, spoke, true);
    world.end(leader, 'kill');
    world.end(gone, 'kill');
    const elected = runUntil(world, 6000, () => acting(world) !== null);
    if (!elected && hub !== 0)
      throw new SimFailure('liveness', 'no-leader', `n${hub} reaches a majority`, 0);
    return hub !== 0;
  });
}

/** The leader is cut off and replaced at once; its successor transfers while that lease runs. */
function quickTransfer(seed: number): boolean {
  return withLeader(seed, masters(3), (world, { number: old }) => {
    const { network, queue, nodes } = world;
    queue.runUntil(queue.nowMs() + 500);
    const others = nodes.filter((node) => node.number !== old);
    for (const { number } of others) {
      cutBothWays(world, old, number, true);
      network.reset(old, number);
    }
    const sinceMs = queue.nowMs();
    const leading = () => others.find((node) => node.leads()) ?? null;
    if (!runUntil(world, 300, () => leading() !== null)) return false;
    const first = present(leading(), 'a successor');
    const heir = otherThan(first, others);
    runUntil(world, 20, () => false);
    world.leadership.excuseHandOver(1000);
    world.clients.send(first, { type: 'transfer', to: heir.id });
    const done = runUntil(world, 300, () => heir.leads());
    const soon = queue.nowMs() - sinceMs < 300;
    queue.runUntil(queue.nowMs() + 1000);
    return done && soon;
  });
}

/** Wall time was once set ahead; the machine sleeps, and wakes when it is set right again. */
function hiddenSleep(seed: number): boolean {
  return withLeader(seed, masters(3), (world, leader) => {
    const { queue } = world;
    leader.clock.setWall(queue.nowMs(), 3_600_000);
    queue.runUntil(queue.nowMs() + 1500);
    if (acting(world) !== leader) return false;
    leader.stop();
    leader.clock.suspend(queue.nowMs());
    queue.runUntil(queue.nowMs() + 3000);
    leader.clock.setWall(queue.nowMs(), 0);
    leader.clock.resume(queue.nowMs());
    world.leadership.checkActing();
    leader.resume();
    queue.runUntil(queue.nowMs() + 2000);
    return true;
  });
}

/** A read waits at a node whose snapshot has arrived, but is not installed: its disk is stuck. */
function readBeforeInstall(seed: number): boolean {
  const limits = { trailingEntriesMax: 2, trailingBytesMax: 1_000_000 };
  const play = (world: World, leader: SimNode): boolean => {
    const { network, queue, nodes } = world;
    const late = otherThan(leader, nodes);
    for (const { number } of nodes)
      if (number !== late.number) cutBothWays(world, late.number, number, true);
    const client = createSimClient(world, 5, () => [leader]);
    client.start();
    queue.runUntil(queue.nowMs() + 500);
    client.finish();
    leader.checkpoint(0);
    late.disk.setStuck(true);
    network.healAll();
    queue.runUntil(queue.nowMs() + 150);
    let answered = false;
    const done = (): void => {
      answered = true;
    };
    world.clients.send(late, { type: 'read' }, { floor: world.log.acknowledged(), done });
    queue.runUntil(queue.nowMs() + 1000);
    late.disk.setStuck(false);
    runUntil(world, 2000, () => answered);
    return world.tally.snapshots > 0;
  };
  return withLeader(seed, masters(3), play, { limits });
}

export const scenarios: readonly Scenario[] = [
  { name: 'restart keeps the promise', play: (seed) => restartedVoter(seed, 0) },
  { name: 'a longer lease survives a restart', play: (seed) => restartedVoter(seed, 100) },
  { name: 'a late fetch is dropped', play: lateFetch },
  { name: 'an old entry is not committed by counting', play: oldEntry },
  { name: 'a transfer releases no older promise', play: quickTransfer },
  { name: 'a wall clock set right hides no sleep', play: hiddenSleep },
  { name: 'a read waits for the installation of a snapshot', play: readBeforeInstall },
  { name: 'a deaf higher rank does not stop an election', play: deafHigherRank },
  ...ballotScenarios,
  ...operationScenarios,
  ...roleScenarios,
  ...certificateScenarios,
  ...backupScenarios,
  ...lessonScenarios,
  ...slowLinkScenarios,
  ...predictionScenarios,
  ...lockScenarios,
];

function runScenario({ name, play }: Scenario): ScenarioResult {
  try {
    let played = 0;
    for (let seed = 1; seed <= seedsMax && played < timesPlayed; seed++)
      if (play(seed)) played += 1;
    if (played === 0) throw new SimFailure('liveness', 'story', `${name}: it never happened`, 0);
    return { name, failure: null };
  } catch (thrown) {
    return { name, failure: asSimFailure(thrown, 0) };
  }
}

export function runScenarios(list: readonly Scenario[] = scenarios): ScenarioResult[] {
  return list.map(runScenario);
}
