/** The faults of the profile `fleet`. Each lasts for a while, and has healed when it returns. */
import { globSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import type { Prng } from '#base/prng.ts';
import { until } from '../../e2e/ask.ts';
import type { ChaosNode } from '../cluster.ts';
import { contentPort, meshPort } from '../network.ts';
import { unpinAndCollect } from './collection.ts';
import type { FleetFile } from './files.ts';
import { type Fleet, type Program, peerTypeOf, signalAll } from './machines.ts';

export const powerCutOfAll = 'power cut of all machines';

/** A slow daemon runs for the first time, and then stands for the second. */
const [runsMs, standsMs] = [30, 970];
const portsOf = {
  'ipfs-cluster': [9096, 9196],
  kubo: [4001],
  agent: [meshPort, contentPort],
  all: [9096, 9196, 4001, meshPort, contentPort],
};

export interface Strike {
  readonly fleet: Fleet;
  readonly prng: Prng;
  /** The machine to hit, unless the fault hits all. */
  readonly node: ChaosNode;
  readonly ms: number;
  /** A file that a name points to. */
  readonly named: FleetFile;
}

export interface FleetFault {
  readonly name: string;
  readonly needsPeers?: boolean;
  /** Only where ipfs-cluster's pins are Bellwether's. */
  readonly needsOnePinset?: boolean;
  /** False: the fleet has refused a command, as it may while it recovers. */
  readonly strike: (strike: Strike) => Promise<boolean | undefined>;
}

function somePrograms({ fleet, prng }: Strike): readonly Program[] {
  const choices: Program[][] = [
    ['agent'],
    ['kubo'],
    ['peer'],
    ['kubo', 'peer'],
    ['agent', 'kubo', 'peer'],
  ];
  const programs = prng.pick(choices.filter((one) => fleet.hasPeers || one[0] !== 'peer'));
  fleet.say(`it hits: ${programs.join(', ')}`);
  return programs;
}

async function cutPower({ fleet, ms }: Strike, machines: readonly ChaosNode[]): Promise<undefined> {
  await fleet.cutPower(machines);
  if (machines.length < fleet.nodes.length) await wait(ms);
  for (const node of machines) fleet.cluster.start(node);
}

/** The agents restart their daemons. */
async function kill(
  { fleet, ms }: Strike,
  machines: readonly ChaosNode[],
  programs: readonly Program[],
): Promise<undefined> {
  const pids = machines.flatMap((node) => fleet.pidsOf(node, programs));
  signalAll(pids, 'SIGKILL');
  await wait(ms);
  if (!programs.includes('agent')) return;
  const haveEnded = () => !machines.some(fleet.cluster.running) || null;
  await until('the killed agents have ended', haveEnded, { deadlineMs: 30_000 });
  for (const node of machines) fleet.cluster.start(node);
}

async function freeze(pids: readonly number[], ms: number): Promise<undefined> {
  signalAll(pids, 'SIGSTOP');
  await wait(ms);
  signalAll(pids, 'SIGCONT');
}

async function slowDown({ fleet, prng, node, ms }: Strike): Promise<undefined> {
  const program = fleet.hasPeers && prng.chance(0.5) ? 'peer' : 'kubo';
  fleet.say(`it hits: ${program}`);
  for (const endMs = performance.now() + 2 * ms; performance.now() < endMs; await wait(runsMs))
    await freeze(fleet.pidsOf(node, [program]), standsMs);
}

async function cutPorts({ fleet, prng, node, ms }: Strike): Promise<undefined> {
  const [whose, ports] = prng.pick(
    Object.entries(portsOf).filter(([name]) => fleet.hasPeers || name !== 'ipfs-cluster'),
  );
  fleet.say(`it hits the ports of: ${whose}`);
  await fleet.network.cutPorts(node.number, ports);
  await wait(ms);
  await fleet.network.heal();
}

/** The agents stand still meanwhile, so that none starts a daemon on half a folder. */
async function wipePinsets({ fleet, ms }: Strike, machines: readonly ChaosNode[]) {
  const pidsOf = (program: Program) => machines.flatMap((node) => fleet.pidsOf(node, [program]));
  const agents = pidsOf('agent');
  signalAll(agents, 'SIGSTOP');
  signalAll(pidsOf('peer'), 'SIGKILL');
  const haveEnded = () => pidsOf('peer').length === 0 || null;
  await until('the killed peers have ended', haveEnded, { deadlineMs: 30_000, everyMs: 5 });
  for (const node of machines) {
    const home = join(node.data, 'daemons', peerTypeOf(node), 'home');
    for (const folder of globSync(join(home, '**/pebble'))) rmSync(folder, { recursive: true });
  }
  signalAll(agents, 'SIGCONT');
  await wait(ms);
  return undefined;
}

async function command({ fleet }: Strike, ...words: string[]): Promise<boolean> {
  const { exit, err } = await fleet.runOn(fleet.first, ...words);
  if (exit !== 0) fleet.say(`${words.join(' ')} exited with ${exit}: ${err.trim()}`);
  return exit === 0;
}

function restartInTurn(strike: Strike): Promise<boolean> {
  const type = strike.fleet.hasPeers && strike.prng.chance(0.5) ? 'ipfs_cluster_service' : 'ipfs';
  return command(strike, 'daemon', 'restart', type, '--all');
}

export const fleetFaults: readonly FleetFault[] = [
  { name: powerCutOfAll, strike: (it) => cutPower(it, it.fleet.nodes) },
  { name: 'power cut of one machine', strike: (it) => cutPower(it, [it.node]) },
  { name: 'kill', strike: (it) => kill(it, [it.node], somePrograms(it)) },
  { name: 'kill on all machines', strike: (it) => kill(it, it.fleet.nodes, somePrograms(it)) },
  {
    name: 'kill of all services',
    needsPeers: true,
    strike: (it) => kill(it, it.fleet.services, ['peer']),
  },
  { name: 'freeze', strike: (it) => freeze(it.fleet.pidsOf(it.node, somePrograms(it)), it.ms) },
  { name: 'slow daemon', strike: slowDown },
  { name: 'cut ports', strike: cutPorts },
  { name: 'wiped pinset', needsPeers: true, strike: (it) => wipePinsets(it, [it.node]) },
  {
    name: 'wiped pinsets of all services',
    needsPeers: true,
    strike: (it) => wipePinsets(it, it.fleet.services),
  },
  {
    name: 'unpin and collection',
    needsOnePinset: true,
    strike: ({ fleet, named, prng }) => unpinAndCollect(fleet, named, prng.pick(fleet.services)),
  },
  { name: 'switchover', strike: (it) => command(it, 'switchover') },
  { name: 'restart in turn', strike: restartInTurn },
  { name: 'key rotation', strike: (it) => command(it, 'network-key', 'rotate') },
];

/** Cuts some ports of a machine for as long as another fault lasts. */
export async function withCutPorts<T>(strike: Strike, fault: () => Promise<T>): Promise<T> {
  const { fleet, prng } = strike;
  const node = prng.pick(fleet.nodes);
  const whose = fleet.hasPeers && prng.chance(0.5) ? 'ipfs-cluster' : 'kubo';
  fleet.say(`meanwhile, the ports of ${whose} are cut on ${node.name}`);
  await fleet.network.cutPorts(node.number, portsOf[whose]);
  const result = await fault();
  await fleet.network.heal();
  return result;
}
