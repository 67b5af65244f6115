/**
 * The round of the profile `locks`. Five contenders want one lock while the agents and the network
 * have the usual faults, and commands and guards are killed and frozen. No two jobs may overlap,
 * also where they leave their process group or their session.
 */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { createPrng } from '#base/prng.ts';
import { until } from '../e2e/cluster.ts';
import { type Contender, contend, overlapsIn, runsIn, wrappers } from '../e2e/locked-jobs.ts';
import { judgeLeaders } from './checker.ts';
import { type ChaosNode, createCluster } from './cluster.ts';
import { episode, type Scene } from './faults.ts';
import { createNetwork } from './network.ts';
import type { Round, RoundResult } from './round.ts';

const names = ['master-1', 'master-2', 'worker-1', 'worker-2', 'worker-3'];
/** Longer than the jobs' time to live. */
const freezeMsMax = 9000;

const round = JSON.parse(process.argv[2] ?? '{}') as Round;
mkdirSync(round.dir, { recursive: true });
const prng = createPrng(round.seed);
const network = await createNetwork({ nodes: names.length, through: 'router' });
const timing = { holdMs: 2000, voterGraceMs: 8000 };
const cluster = await createCluster({ dir: round.dir, names, network, clocks: [], timing });
const file = join(round.dir, 'jobs.log');
const findings: string[] = [];
const faults: Record<string, number> = {};
const answers: Record<string, number> = {};
const contenders = new Set<Contender>();
let isOver = false;

function count(tally: Record<string, number>, name: string): void {
  tally[name] = (tally[name] ?? 0) + 1;
}

async function keepContending(node: ChaosNode, token: string): Promise<void> {
  while (!isOver) {
    const flags = ['job', '--ttl', '5s', '--url', node.url, '--token', token];
    const seconds = prng.pick([0.3, 2, 6, 12]);
    const contender = contend(cluster.program, flags, file, seconds, prng.pick(wrappers));
    contenders.add(contender);
    const { exit, err } = await contender.ended;
    count(answers, `exit ${exit}`);
    // A job ends, is cut short, or its command is killed. No fault may end the wait for a lock.
    if (![0, 7, null].includes(exit)) findings.push(`a contender has exited with ${exit}: ${err}`);
    contenders.delete(contender);
    await wait(500);
  }
}

function signal(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name);
  } catch {
    count(answers, 'a signal came too late');
  }
}

/** Kills or freezes the running job's guard, or the command above it. */
async function strikeHolder(): Promise<void> {
  const job = runsIn(file).at(-1);
  if (job === undefined || Date.now() - job.toMs > 200) return;
  const command = [...contenders].find(({ guard }) => guard() === job.guard)?.child.pid;
  if (command === undefined) return;
  const pids = { command: [command], guard: [job.guard], both: [command, job.guard] };
  const [who, how] = prng.pick([
    ['command', 'SIGKILL'],
    ['command', 'SIGSTOP'],
    ['guard', 'SIGKILL'],
    ['guard', 'SIGSTOP'],
    ['both', 'SIGKILL'],
  ] as const);
  count(faults, `${how} to ${who}`);
  for (const pid of pids[who]) signal(pid, how);
  if (how === 'SIGKILL') return;
  await wait(prng.range(500, freezeMsMax));
  for (const pid of pids[who]) signal(pid, 'SIGCONT');
}

async function leader(): Promise<ChaosNode | null> {
  const pages = await Promise.all(cluster.nodes.map(cluster.page));
  return cluster.nodes.find((_, at) => pages[at]?.election.acting) ?? null;
}

async function burn(): Promise<void> {
  const finding = (text: string): void => void findings.push(text);
  const scene: Scene = {
    cluster,
    network,
    prng: prng.fork(),
    leader,
    finding,
    aimed: { at: null },
  };
  const endMs = performance.now() + round.seconds * 1000;
  async function repeat(fault: () => Promise<void>): Promise<void> {
    for (; performance.now() < endMs; await wait(prng.range(2000, 8000))) await fault();
  }
  const strikeCluster = async (): Promise<void> => {
    for (const name of await episode(scene, console.error, null)) count(faults, name);
  };
  await Promise.all([repeat(strikeCluster), repeat(strikeHolder)]);
}

for (const node of cluster.nodes) cluster.start(node);
await cluster.leader(90_000);
for (const node of cluster.nodes) void keepContending(node, cluster.token(node));
await burn();
const healed = runsIn(file).length;
const runsAgain = (): true | null => runsIn(file).length >= healed + 2 || null;
await until('jobs run after the faults', runsAgain, { deadlineMs: 120_000, everyMs: 500 }).catch(
  (thrown: Error) => findings.push(thrown.message),
);
isOver = true;
await cluster.stopAll();
const runs = runsIn(file);
const leaders = judgeLeaders(cluster.nodes, cluster.ends);
const result: RoundResult = {
  seed: round.seed,
  findings: [...findings, ...overlapsIn(runs), ...leaders.findings, ...cluster.surprises],
  nodes: names,
  faults,
  predictions: {},
  operations: runs.length,
  acknowledged: 0,
  answers,
  ...leaders.counts,
};
process.stdout.write(`${JSON.stringify(result)}\n`);
process.exit(0);
