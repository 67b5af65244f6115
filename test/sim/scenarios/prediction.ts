/**
 * Directed scenarios that test predictions by doing them. Voters fail in ways that heartbeats don't
 * show. The leader is asked, exactly what its answer allows is done, and a write shows the truth.
 */
import { present } from '#base/assert.ts';
import type { Ms } from '#base/brand.ts';
import { createPrng, type Prng } from '#base/prng.ts';
import { goodConditions } from '#cluster/consensus/state.ts';
import type { Gone } from '#cluster/prediction/facts.ts';
import { outcomeOf } from '#cluster/prediction/outcome.ts';
import { stalledMsMin } from '#cluster/prediction/votes.ts';
import { factsOf, objectionsOf } from '../predictions.ts';
import { createSimProposer } from '../proposer.ts';
import type { SimNode } from '../sim-node-api.ts';
import { stageTiming } from '../staged-world.ts';
import type { World } from '../world.ts';
import {
  acting,
  broken,
  consensusStatusOf,
  masters,
  reconfigure,
  runFor,
  runUntil,
  type Scenario,
  withLeader,
} from './setup.ts';

const smallMtu = 1420;
const valueBytes = 6000;
const writeMsMax: Ms = 8000;
const voterGraceMs: Ms = 3000;
const clustersPerSeed = 6;

type Fault = (world: World, node: SimNode) => void;

const hangingDisk: Fault = (_world, node) => node.disk.setStuck(true);
const smallPackets: Fault = (world, node) => world.network.setMtu(node.number, smallMtu);
const death: Fault = (world, node) => world.end(node.number, 'power');

/** Whether a write through one of these nodes is acknowledged in time. */
function writes(world: World, through: readonly SimNode[]): boolean {
  if (through.length === 0) return false;
  let isApplied = false;
  const value = { text: 'x'.repeat(valueBytes) };
  const command = { index: 'content_metadata', key: 'row', value, expectedVersion: null } as const;
  const proposer = createSimProposer(world, world.prng.fork(), () => through, writeMsMax);
  proposer.run({ type: 'index.put', ...command }, 1, (result) => {
    isApplied = result?.ok === true;
  });
  return runUntil(world, writeMsMax, () => isApplied);
}

interface Prediction {
  readonly gone: readonly SimNode[];
  readonly commits: boolean;
}

type Question = (leader: SimNode, sound: readonly SimNode[], prng: Prng) => Prediction;

/** Only the loss of sound voters can refute a tolerance. If it is 0, one loss must be too many. */
const status: Question = (leader, sound, prng) => {
  const { failureTolerance } = outcomeOf(factsOf(leader), []);
  const gone = prng.shuffle(sound).slice(0, Math.max(1, failureTolerance));
  return { gone, commits: failureTolerance > 0 };
};

const whatIf: Question = (leader, sound, prng) => {
  const gone = prng.shuffle(sound).slice(0, 1 + prng.int(2));
  const lost = gone.map(({ id }): Gone => ({ peer: id, part: 'machine' }));
  return { gone, commits: outcomeOf(factsOf(leader), lost).leader !== null };
};

const safeToStop: Question = (leader, sound, prng) => {
  const node = prng.pick(sound);
  return { gone: [node], commits: objectionsOf(leader, node.id).length === 0 };
};

function carryOut(seed: number, question: Question): boolean {
  const prng = createPrng(seed);
  const count = prng.pick([3, 5]);
  return withLeader(seed, masters(count), (world, leader) => {
    runFor(world, 1500);
    const followers = prng.shuffle(world.nodes.filter((node) => node !== leader));
    const faulty = followers.slice(0, prng.int((count + 1) / 2));
    for (const node of faulty) prng.pick([hangingDisk, smallPackets, death])(world, node);
    const sound = world.nodes.filter((node) => !faulty.includes(node));
    if (!writes(world, [leader])) return false;
    runFor(world, stalledMsMin + 1000);
    if (acting(world) !== leader) return false;
    const { gone, commits } = question(leader, sound, prng);
    for (const node of gone) world.end(node.number, 'kill');
    const left = sound.filter((node) => !gone.includes(node));
    const names = (nodes: readonly SimNode[]): string => nodes.map(({ id }) => id).join(', ');
    if (writes(world, left) === commits) return true;
    const said = commits ? 'commit' : 'stop';
    const detail = `without ${names(gone)} and faulty [${names(faulty)}], writes should ${said}`;
    return broken(world, 'false-prediction', detail);
  });
}

const tested =
  (question: Question): Scenario['play'] =>
  (seed) =>
    Array.from({ length: clustersPerSeed }, (_, at) =>
      carryOut(seed * clustersPerSeed + at, question),
    ).includes(true);

/** `fail` makes a voter useless, and may tell the leader what the agent's checks would. */
function replacedByStandby(
  seed: number,
  fail: (world: World, voter: SimNode, leader: SimNode) => void,
): boolean {
  const play = (world: World, leader: SimNode): boolean => {
    const followers = world.nodes.filter((node) => node !== leader);
    const voter = present(followers[0], 'a voter');
    const voters = [leader, ...followers.slice(0, 2)].map(({ id }) => id);
    const outcome = reconfigure(world, leader, { type: 'voters', voters });
    runFor(world, 2000);
    if (outcome() !== 'applied' || acting(world) !== leader) return false;
    const votes = (): boolean => consensusStatusOf(leader).configuration.voters.includes(voter.id);
    fail(world, voter, leader);
    runFor(world, voterGraceMs - 500);
    if (!votes()) broken(world, 'replaced-early', `${voter.id} had no grace time`);
    if (!runUntil(world, 3000, () => !votes()))
      broken(world, 'not-replaced', `${voter.id} stores nothing, and keeps its vote`);
    return true;
  };
  return withLeader(seed, masters(4), play, { timing: { ...stageTiming, voterGraceMs } });
}

export const predictionScenarios: readonly Scenario[] = [
  { name: 'as many voters may fail as the status says', play: tested(status) },
  { name: 'writes commit after a loss exactly if what-if says so', play: tested(whatIf) },
  { name: 'a voter may stop exactly if writes go on without it', play: tested(safeToStop) },
  {
    name: 'a standby replaces a voter that stores no entry',
    play: (seed) =>
      replacedByStandby(seed, (world, voter, leader) => {
        hangingDisk(world, voter);
        writes(world, [leader]);
      }),
  },
  {
    name: 'a standby replaces a resting voter whose disk hangs',
    play: (seed) =>
      replacedByStandby(seed, (_world, voter) =>
        voter.post({ type: 'local', facts: { ...goodConditions, diskStalled: true } }),
      ),
  },
  {
    name: 'a standby replaces a resting voter whose link loses large packets',
    play: (seed) =>
      replacedByStandby(seed, (_world, voter, leader) =>
        leader.post({ type: 'local', facts: { ...goodConditions, narrowPeers: [voter.id] } }),
      ),
  },
];
