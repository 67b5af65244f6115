/**
 * The set-up and clean-up of every demo: prepare a workspace, start five agents, wait for a leader,
 * run the work, and stop everything after success, failure or an interrupt.
 */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { EngineName } from '../../wire/enums.ts';
import { ExitError, exitCodes } from '../exit-code.ts';
import type { Io } from '../io.ts';
import { clean } from '../table.ts';
import { createLocalCluster, type LocalCluster, type LocalNode } from './local-cluster.ts';
import { actingLeader, allThere, type Leader, leaderOf, settleVoters, until } from './wait.ts';
import { prepareWorkspace, type WorkspaceOptions } from './workspace.ts';

/** Long enough for a slow machine; on a usual one a leader is there in less than 3 s. */
const leaderMsMax = 30_000;
const membersMsMax = 30_000;
const founderPollMs = 20;

export interface DemoOptions {
  readonly files: string;
  /** Folder that keeps the data for the next start; null: a new one, removed at the end. */
  readonly keep: string | null;
  readonly json: boolean;
  /** Real kubo and ipfs-cluster on every node. */
  readonly daemons: boolean;
  readonly engine: EngineName;
}

export interface Stage {
  readonly cluster: LocalCluster;
  readonly folder: string;
  /** From the start of the first process to the first leader that acts. */
  readonly electionMs: number;
  readonly leader: Leader;
  /** Waits for a stop signal, which from here on is not a failure. */
  readonly untilInterrupted: () => Promise<string>;
}

export interface StageOptions extends WorkspaceOptions {
  readonly engine: EngineName;
  readonly say: (text: string) => void;
}

type NodeRow = Pick<LocalNode, 'name' | 'role' | 'statusUrl'> & { readonly pid: number };

export const nodeRows = (cluster: LocalCluster): NodeRow[] =>
  cluster.nodes.map((node) => ({
    name: node.name,
    role: node.role,
    statusUrl: node.statusUrl,
    pid: node.pid(),
  }));

function watchSignals(): { interrupted: Promise<string>; unwatch: () => void } {
  const { promise, resolve } = Promise.withResolvers<string>();
  const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;
  for (const signal of signals) process.on(signal, resolve);
  return {
    interrupted: promise,
    unwatch: () => {
      for (const signal of signals) process.off(signal, resolve);
    },
  };
}

/** Starts an agent, and waits until it answers or has exited. */
function startOne(
  cluster: LocalCluster,
  name: string,
  lost: ReadonlyMap<string, string>,
  everyMs?: number,
): Promise<true> {
  cluster.start(name);
  const listens = async () =>
    lost.has(name) || (await leaderOf(cluster.node(name))) !== null || null;
  return until(`an answer of ${name}`, leaderMsMax, listens, everyMs);
}

/**
 * Starts all agents. In a new cluster the founder starts first, since the others cannot join before
 * it listens and would only compete for CPU.
 */
async function startAll(
  cluster: LocalCluster,
  founder: string | null,
  lost: ReadonlyMap<string, string>,
): Promise<void> {
  if (founder !== null) await startOne(cluster, founder, lost, founderPollMs);
  for (const { name } of cluster.nodes) if (name !== founder) cluster.start(name);
}

/** Waits for the first leader. If an agent exits meanwhile, throws with its last log line. */
async function started(cluster: LocalCluster, lost: ReadonlyMap<string, string>): Promise<Leader> {
  return until('a leader', leaderMsMax, async () => {
    const [gone] = lost;
    if (gone)
      throw new ExitError(
        'failure',
        `${gone[0]} ended (${gone[1]}): ${clean(cluster.node(gone[0]).lastLogLine())}`,
      );
    return actingLeader(cluster);
  });
}

/** The daemons of a killed agent keep running. A new one adopts them, and stops them. */
async function revive(cluster: LocalCluster, lost: Map<string, string>, say: StageOptions['say']) {
  const killed = cluster.nodes.filter(
    ({ alive, data }) => !alive() && existsSync(join(data, 'daemons')),
  );
  const start = async (node: LocalNode): Promise<void> => {
    lost.delete(node.name);
    await startOne(cluster, node.name, lost).catch(() =>
      say(`the daemons of ${node.name} may still be running`),
    );
  };
  await Promise.all(killed.map(start));
}

/** Runs `work` on a cluster that has a leader and sees all its members. */
export async function onStage<T>(
  options: StageOptions,
  io: Io,
  work: (stage: Stage) => Promise<T>,
): Promise<T> {
  const { say } = options;
  const { interrupted, unwatch } = watchSignals();
  const place = await prepareWorkspace(options);
  const lost = new Map<string, string>();
  const cluster = createLocalCluster({
    ...place,
    program: process.argv[1] ?? '',
    onLost: (name, how) => {
      lost.set(name, how);
      say(`${name} ended: ${how}`);
    },
  });
  let whole = false;
  let staysUp = false;
  const performed = async (): Promise<T> => {
    const startedMs = performance.now();
    await startAll(cluster, place.founder, lost);
    const leader = await started(cluster, lost);
    const electionMs = performance.now() - startedMs;
    say(`${leader.name} leads after ${Math.round(electionMs)} ms`);
    const allSeen = () => allThere(cluster, cluster.node(leader.name));
    await until('all five agents in the cluster', membersMsMax, allSeen);
    await settleVoters(cluster, cluster.node(leader.name));
    const untilInterrupted = (): Promise<string> => {
      staysUp = true;
      return interrupted;
    };
    return work({ cluster, folder: place.folder, electionMs, leader, untilInterrupted });
  };
  const performing = performed();
  try {
    const broken = interrupted.then((signal) => {
      whole = true;
      if (staysUp) return performing;
      throw new ExitError('failure', `ended by ${signal}`);
    });
    const result = await Promise.race([performing, broken]);
    whole = true;
    return result;
  } finally {
    if (options.daemons || options.engine !== 'embedded') await revive(cluster, lost, say);
    await cluster.stop();
    if (whole) place.leave();
    else io.err(`bellwether: what the agents logged is in ${place.folder}\n`);
    unwatch();
  }
}

/** Prints a script's measurements, and returns its exit code. */
export function reportScript(
  report: { readonly ok: boolean },
  { json }: DemoOptions,
  io: Io,
): number {
  io.out(`${JSON.stringify(report, null, json ? 0 : 2)}\n`);
  return report.ok ? exitCodes.ok : exitCodes.failure;
}
