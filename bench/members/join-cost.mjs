// What it costs when agents start together, each in a process of its own: their CPU time until all
// have joined, the members that were called failed meanwhile, and the sockets of a resting leecher.
import { readFileSync } from 'node:fs';
import { setTimeout as wait } from 'node:timers/promises';
import { until } from '#cli/demo/wait.ts';
import { createCluster, getJson } from '../../test/e2e/cluster.ts';
import { cpuSecondsOf, socketsOf } from '../harness/cpu-time.mjs';

const joinMsMax = 600_000;
/** Longer than the 10 s after which a content host makes the links that it keeps. */
const restMs = 12_000;

/** Only the first node builds its status, so that asking adds little. */
async function haveJoined({ nodes }) {
  const page = await getJson(`${nodes[0].url}/status`);
  const alive = page?.members.filter(({ state }) => state === 'alive') ?? [];
  if (alive.length < nodes.length || !page.election.leader) return null;
  for (const { url } of nodes) if ((await getJson(`${url}/readyz`)) === null) return null;
  return true;
}

const failuresIn = (logFile) =>
  readFileSync(logFile, 'utf8')
    .split('\n')
    .filter((line) => line.includes('"member-failed"')).length;

export async function joinCost(program, names) {
  const cluster = await createCluster({ names, program, logLevel: 'warn' });
  const { nodes } = cluster;
  const sumOf = (figure) => nodes.reduce((sum, node) => sum + figure(node), 0);
  try {
    const begunMs = performance.now();
    cluster.startAll();
    await until(`${names.length} agents to join`, joinMsMax, () => haveJoined(cluster), 1000);
    const joinMs = performance.now() - begunMs;
    const cpuSeconds = sumOf((node) => cpuSecondsOf(node.pid(), true));
    await wait(restMs);
    const leechers = nodes.filter(({ role }) => role === 'leecher');
    return {
      joinMs,
      cpuSeconds,
      falseFailures: sumOf(({ logFile }) => failuresIn(logFile)),
      sockets: Math.max(...leechers.map((node) => socketsOf(node.pid()))),
    };
  } finally {
    await cluster.stop();
  }
}
