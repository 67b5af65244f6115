// The usual clusters of the benchmarks, on the tests' launcher: three voters with the default
// timing, so that what is measured is what a cluster does, or five nodes like those of the demo.

import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { connect } from '#api/client/connect.ts';
import {
  actingLeader,
  allThere,
  pageOf,
  settleVoters,
  until,
  votersKnownTo,
} from '#cli/demo/wait.ts';
import { demoTiming } from '#cli/demo/workspace.ts';
import { ExitError } from '#cli/exit-code.ts';
import { processIo } from '#cli/io.ts';
import { runProgram } from '#cli/program.ts';
import { createCluster } from '../../test/e2e/cluster.ts';
import { cpuMsSinceStart } from './cpu-time.mjs';

const root = join(dirname(fileURLToPath(import.meta.url)), '../..');
const names = ['master-1', 'master-2', 'worker-1', 'worker-2', 'leecher-1'];
const voterCount = 3;
const stopMsMax = 45_000;

export function programOf() {
  const program = process.env.BELLWETHER_PROGRAM ?? join(root, 'dist/bellwether.mjs');
  if (!existsSync(program)) throw new Error(`${program} is not built: npm run build`);
  return program;
}

/** A node in the form that the demo's waits take. */
function withClient(node) {
  let client = null;
  return {
    name: node.name,
    role: node.role,
    data: node.data,
    statusUrl: node.url,
    httpPort: Number(new URL(node.url).port),
    pid: node.pid,
    alive: node.running,
    client() {
      if (!existsSync(join(node.data, 'http.token')))
        throw new ExitError('no agent', `${node.name} has written no token yet`);
      client ??= connect({ url: node.url, token: tokenOf(node) });
      return client;
    },
    close: () => client?.close(),
  };
}

async function startAgents(say, { count, program = programOf(), config: { logLevel, ...config } }) {
  const ending = new Set();
  const agents = await createCluster({
    names: names.slice(0, count),
    program,
    logLevel,
    configOf: () => config,
    endsWithParent: true,
    onExit: (name, code, signal) => ending.delete(name) || say(`${name} ended: ${code ?? signal}`),
  });
  const nodes = agents.nodes.map(withClient);
  const living = () => nodes.filter((node) => node.alive());
  /** Resolves when the process is gone, with the instant of the signal. */
  async function endWith(signal, name) {
    ending.add(name);
    const atMs = performance.now();
    await agents.signal(name, signal);
    return atMs;
  }
  const cluster = {
    dir: agents.dir,
    nodes,
    living,
    node: (name) => nodes.find((node) => node.name === name),
    start: agents.start,
    kill: (name) => endWith('SIGKILL', name),
    /** An orderly stop, so that the agents write their profiles. Their folders stay. */
    async stop() {
      await Promise.all(nodes.map((node) => node.close()));
      const late = setTimeout(() => {
        for (const { name } of living()) void cluster.kill(name);
      }, stopMsMax);
      await Promise.all(living().map(({ name }) => endWith('SIGTERM', name)));
      clearTimeout(late);
    },
  };
  const startedMs = performance.now();
  agents.startAll();
  return { cluster, startedMs, ending, end: () => cluster.stop().then(agents.stop) };
}

/** Three voters; `ending` takes the names of those that are ended on purpose. */
export async function startCluster(say, config = { logLevel: 'warn' }, program = undefined) {
  const started = await startAgents(say, { count: voterCount, config, program });
  const { cluster, startedMs } = started;
  const leader = await until('a leader', 60_000, () => actingLeader(cluster), 5);
  const electionMs = performance.now() - startedMs;
  const electionCpuMs = cpuMsSinceStart(cluster.nodes.map((node) => node.pid()));
  const node = cluster.node(leader.name);
  await until('all members', 60_000, () => allThere(cluster, node));
  await until(`${voterCount} voters`, 60_000, async () => {
    const voters = await votersKnownTo(node);
    return voters?.length === voterCount ? true : null;
  });
  return { ...started, node, electionMs, electionCpuMs };
}

/** The five agents of the demo, with the demo's timing, once they are settled. */
export async function startFive(say, program) {
  const config = { logLevel: 'info', timing: demoTiming };
  const started = await startAgents(say, { count: 5, config, program });
  const { cluster } = started;
  const first = await until('a leader', 60_000, () => actingLeader(cluster));
  await until('all five members', 60_000, () => allThere(cluster, cluster.node(first.name)));
  await settleVoters(cluster, cluster.node(first.name));
  const { name } = await until('a leader', 60_000, () => actingLeader(cluster));
  return { ...started, leader: cluster.node(name) };
}

/** The acting leader, once all nodes run, vote and have applied what it has committed. */
export async function settledLeader({ cluster }) {
  const leading = await until('a leader', 60_000, () => actingLeader(cluster));
  const leader = cluster.node(leading.name);
  await settleVoters(cluster, leader);
  const page = await until('the status of the leader', 10_000, () => pageOf(leader));
  for (const node of cluster.living())
    await until(`${node.name} has caught up`, 30_000, async () => {
      const at = await pageOf(node);
      return at !== null && at.log.appliedIndex >= page.log.commitIndex ? true : null;
    });
  return leader;
}

export const tokenOf = (node) => readFileSync(join(node.data, 'http.token'), 'utf8').trim();

/** How write number n is said to an agent. */
export const agentWrite = (node, run) => ({
  method: 'PUT',
  path: (n) => `/v1/index/knowledge_graph/${run}-${n}`,
  headers: { authorization: `Bearer ${tokenOf(node)}`, 'content-type': 'application/json' },
  body: (n) => JSON.stringify({ n }),
});

/** Runs a command in this process, so that its start-up is not counted. */
export async function command(node, words) {
  let out = '';
  const env = { BELLWETHER_URL: node.client().url, BELLWETHER_TOKEN: tokenOf(node) };
  const io = {
    ...processIo,
    env,
    out: (text) => {
      out += text;
    },
  };
  if ((await runProgram([...words, '--json'], io)) !== 0) throw new Error(`${words[0]}: ${out}`);
  return JSON.parse(out);
}
