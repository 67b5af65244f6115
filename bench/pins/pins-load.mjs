// What the benchmarks of many pins share: clients that add small files, and readings of an agent.
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { setTimeout as wait } from 'node:timers/promises';
import { Pool } from 'undici';
import { pageOf, until } from '#cli/demo/wait.ts';
import { tokenOf } from '../harness/cluster.mjs';
import { cpuSecondsOf } from '../harness/cpu-time.mjs';

export const clients = 16;
export const fileBytes = 1000;
export const hourMs = 3_600_000;
export const config = {
  logLevel: 'warn',
  index: { enabled: false },
  timing: { repairGraceMs: 5000, holdMs: hourMs },
};
/** For seeded pins, which must rest. A start takes longer than the short grace time above. */
export const restingConfig = {
  ...config,
  timing: { holdMs: hourMs },
  replication: { rebalance: false },
};

/** The value of `--count`. */
export function countOf(given, usual) {
  const count = Number(given ?? usual);
  if (Number.isInteger(count) && count > 0) return count;
  throw new Error(`--count takes a whole number from 1, not ${given}`);
}

export async function secondsOf(work) {
  const begunMs = performance.now();
  await work();
  return (performance.now() - begunMs) / 1000;
}

/** Calls `one` for 0 to `count` - 1, `lanes` calls at a time. */
export async function inLanes(count, lanes, one) {
  let next = 0;
  const lane = async () => {
    while (next < count) await one(next++);
  };
  await Promise.all(Array.from({ length: lanes }, lane));
}

/** Posts `count` requests to a node, and repeats those that it refuses as overloaded. */
export async function postAll(node, { count, lanes, type, requestOf }) {
  const pool = new Pool(node.statusUrl, { connections: lanes });
  const headers = { authorization: `Bearer ${tokenOf(node)}`, 'content-type': type };
  await inLanes(count, lanes, async (n) => {
    const request = { method: 'POST', headers, ...requestOf(n) };
    for (;;) {
      const { statusCode, body } = await pool.request(request);
      const text = await body.text();
      if (statusCode < 300) return;
      if (JSON.parse(text).code !== 'overloaded') throw new Error(`${request.path}: ${text}`);
      await wait(100);
    }
  });
  await pool.close();
}

/** Adds files of 1 kB, each as its own pin with two copies. */
export const addFiles = (node, count) =>
  postAll(node, {
    count,
    lanes: clients,
    type: 'application/octet-stream',
    requestOf: (n) => ({
      path: `/v1/content?name=file-${n}&min=2&max=2`,
      body: randomBytes(fileBytes),
    }),
  });

/** Waits until the leader's replication summary meets the condition. */
export const summaryWhere = (leader, what, holds) =>
  until(
    what,
    hourMs,
    async () => {
      const summary = (await pageOf(leader))?.replication;
      return summary && holds(summary) ? summary : null;
    },
    100,
  );

/** Waits until every node's engine runs and has reported to the leader. */
export async function allReporting({ nodes }) {
  for (const node of nodes) await summaryWhere(node, 'a running engine', () => true);
}

export const allVerified = (leader, count) =>
  summaryWhere(
    leader,
    `${count} verified pins`,
    ({ pins, underReplicated, checking }) => pins === count && underReplicated + checking === 0,
  );

export function memoryMB(node) {
  const status = readFileSync(`/proc/${node.pid()}/status`, 'utf8');
  return Number(/VmRSS:\s+(\d+)/.exec(status)[1]) * 1.024e-3;
}

export const cpuSeconds = (node) => cpuSecondsOf(node.pid());

/** The node's CPU use in percent of one core, from 20 to 40 s from now. */
export async function restingCpu(node) {
  await wait(20_000);
  const before = cpuSeconds(node);
  await wait(20_000);
  return ((cpuSeconds(node) - before) / 20) * 100;
}

export const termOf = async (node) => (await pageOf(node)).election.term;
