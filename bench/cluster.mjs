// Agents as real processes on this machine: three voters with the default timing, so that what is
// measured is what a cluster does, or the five of the demo.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { createLocalCluster } from '../src/cli/demo/local-cluster.ts';
import {
  actingLeader,
  allThere,
  pageOf,
  settleVoters,
  until,
  votersOf,
} from '../src/cli/demo/wait.ts';
import { prepareWorkspace } from '../src/cli/demo/workspace.ts';
import { processIo } from '../src/cli/io.ts';
import { runProgram } from '../src/cli/program.ts';

const root = join(dirname(fileURLToPath(import.meta.url)), '..');
const voterCount = 3;

function programOf() {
  const program = process.env.BELLWETHER_PROGRAM ?? join(root, 'dist/bellwether.mjs');
  if (!existsSync(program)) throw new Error(`${program} is not built: npm run build`);
  return program;
}

async function startAgents(say, { count, config }) {
  const place = await prepareWorkspace({ keep: null, bytes: 0, usualPorts: false });
  const plans = place.plans.slice(0, count);
  if (config !== null) for (const { configFile } of plans) writeFileSync(configFile, config);
  const ending = new Set();
  const lost = (name, how) => ending.has(name) || say(`${name} ended: ${how}`);
  const cluster = createLocalCluster({ ...place, plans, program: programOf(), onLost: lost });
  const startedMs = performance.now();
  for (const { name } of plans) cluster.start(name);
  const end = async () => {
    await cluster.stop();
    place.leave();
  };
  return { cluster, place, startedMs, ending, end };
}

/** Three voters; `ending` takes the names of those that are ended on purpose. */
export async function startCluster(say, config = '# Default timing.\nlogLevel: warn\n') {
  const started = await startAgents(say, { count: voterCount, config });
  const { cluster, startedMs } = started;
  const leader = await until('a leader', 60_000, () => actingLeader(cluster), 5);
  const electionMs = performance.now() - startedMs;
  const node = cluster.node(leader.name);
  await until('all members', 60_000, () => allThere(cluster, node));
  await until(`${voterCount} voters`, 60_000, async () => {
    const voters = await votersOf(node);
    return voters?.length === voterCount ? true : null;
  });
  return { ...started, node, electionMs };
}

/** The five agents of the demo, with the demo's timing, once they are settled. */
export async function startFive(say) {
  const started = await startAgents(say, { count: 5, config: null });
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
