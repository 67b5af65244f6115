/**
 * The set-up and clean-up of every demo: prepare a workspace, start five agents, wait for a leader,
 * run the work, and stop everything after success, failure or an interrupt.
 */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { EngineName } from '#base/wire/enums.ts';
import { passes } from '../client/poll.ts';
import { ExitError, exitCodes } from '../exit-code.ts';
import type { Io } from '../io.ts';
import type { StatusLine } from '../progress.ts';
import { clean } from '../table.ts';
import { createLocalCluster, type LocalCluster, type LocalNode } from './local-cluster.ts';
import { actingLeader, allThere, type Leader, leaderOf, until, votersSettled } from './wait.ts';
import { prepareWorkspace, type WorkspaceOptions } from './workspace.ts';

/** A script runs unattended, so each step of its start has a deadline. It usually takes 3 s. */
const scriptStepMsMax = 300_000;
const reviveMsMax = 30_000;
const founderPollMs = 20;
const progressEveryMs = 250;
const starting = 'starting five agents';

/**
 * Repeats `ask` until it returns something else than null, also after a transient error. It throws
 * once an agent has exited. `detail` says what is awaited.
 */
type WaitFor = <T>(
  step: { readonly name: string; readonly detail: () => string; readonly everyMs?: number },
  ask: () => Promise<T | null>,
) => Promise<T>;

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
  readonly waitFor: WaitFor;
  /** Waits for a stop signal, which from here on is not a failure. */
  readonly untilInterrupted: () => Promise<string>;
}

export interface StageOptions extends WorkspaceOptions {
  readonly engine: EngineName;
  readonly say: (text: string) => void;
  /** Shows each wait to a person, who can end it. Then the waits have no deadline. */
  readonly progress?: StatusLine;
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

interface Course {
  /** The agents that have exited, each with its signal or exit code. */
  readonly lost: Map<string, string>;
  isOver: boolean;
}

function createWaitFor(cluster: LocalCluster, course: Course, progress?: StatusLine): WaitFor {
  const deadlineMs = progress ? Number.POSITIVE_INFINITY : scriptStepMsMax;
  function checkRunning(): void {
    if (course.isOver) throw new ExitError('failure', 'the demo has ended');
    for (const [name, how] of course.lost) {
      const last = clean(cluster.node(name).lastLogLine());
      throw new ExitError('failure', `${name} ended (${how}): ${last}`);
    }
  }
  return async ({ name, detail, everyMs }, ask) => {
    const show = (): void => void (course.isOver || progress?.show(name, detail()));
    const attempt = async () => {
      checkRunning();
      return ask().catch((thrown: unknown) => (passes(thrown) ? null : Promise.reject(thrown)));
    };
    show();
    const drawing = setInterval(show, progressEveryMs);
    return until(detail(), deadlineMs, attempt, everyMs).finally(() => clearInterval(drawing));
  };
}

/**
 * Starts all agents, and waits for the first leader. In a new cluster the founder starts first,
 * since the others cannot join before it listens and would only compete for CPU.
 */
async function startAll(
  cluster: LocalCluster,
  founder: string | null,
  waitFor: WaitFor,
): Promise<Leader> {
  if (founder !== null) {
    cluster.start(founder);
    const detail = () => `waiting for ${founder}`;
    const step = { name: starting, detail, everyMs: founderPollMs };
    await waitFor(step, () => leaderOf(cluster.node(founder)));
  }
  for (const { name } of cluster.nodes) if (name !== founder) cluster.start(name);
  return waitFor({ name: starting, detail: () => 'electing a leader' }, () =>
    actingLeader(cluster),
  );
}

/** Waits until a leader sees all members, and one voter may be lost. Returns that leader. */
const formed = (cluster: LocalCluster, waitFor: WaitFor): Promise<Leader> =>
  waitFor({ name: starting, detail: () => 'forming the cluster' }, async () => {
    const leader = await actingLeader(cluster);
    if (leader === null) return null;
    const node = cluster.node(leader.name);
    return (await allThere(cluster, node)) && (await votersSettled(cluster, node)) && leader;
  });

/** The daemons of a killed agent keep running. A new one adopts them, and stops them. */
async function revive(cluster: LocalCluster, lost: Map<string, string>, say: StageOptions['say']) {
  const killed = cluster.nodes.filter(
    ({ alive, data }) => !alive() && existsSync(join(data, 'daemons')),
  );
  const start = async (node: LocalNode): Promise<void> => {
    lost.delete(node.name);
    cluster.start(node.name);
    const listens = async () => lost.has(node.name) || (await leaderOf(node)) !== null || null;
    await until(`an answer of ${node.name}`, reviveMsMax, listens).catch(() =>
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
  const { say, progress } = options;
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
  const course: Course = { lost, isOver: false };
  const waitFor = createWaitFor(cluster, course, progress);
  let whole = false;
  let staysUp = false;
  const performed = async (): Promise<T> => {
    const startedMs = performance.now();
    const first = await startAll(cluster, place.founder, waitFor);
    const electionMs = performance.now() - startedMs;
    if (!progress) say(`${first.name} leads after ${Math.round(electionMs)} ms`);
    const leader = await formed(cluster, waitFor);
    const untilInterrupted = (): Promise<string> => {
      staysUp = true;
      return interrupted;
    };
    return work({ cluster, folder: place.folder, electionMs, leader, waitFor, untilInterrupted });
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
    course.isOver = true;
    progress?.end();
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
