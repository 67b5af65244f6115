/**
 * A released version creates a cluster of three nodes. The current build then replaces it node by
 * node under constant writes, adds, syncs and edits. No data and no public name may be lost.
 */
import { setTimeout as wait } from 'node:timers/promises';
import { expect, onTestFinished } from 'vitest';
import { type Cluster, createCluster, until } from '../e2e/cluster.ts';
import { runCommand } from '../e2e/command.ts';
import { fetchAsOwner } from '../e2e/owner.ts';
import { addFile, copiesWhere } from '../e2e/pins.ts';
import { compare, createWriter, readIndex } from '../e2e/writer.ts';
import { createNameLoad } from './name-load.ts';
import { programOfCommit, releasedCommits } from './releases.ts';
import { metricsOf, routesOf, statusFieldsOf } from './surface.ts';

const names = ['master-1', 'worker-1', 'worker-2'];
/** Has a place in the cluster, but has not joined. */
export const newcomer = 'worker-3';
const deadlineMs = 60_000;

export interface Upgraded {
  readonly cluster: Cluster;
  /** The nodes that start with a released program. The others start with the current build. */
  readonly programs: Map<string, string>;
  /** Has the node's program get a certificate for it. */
  enrol(name: string): Promise<void>;
}

/** Starts a cluster whose folders only the released version has written. */
async function startReleased(released: string): Promise<Upgraded> {
  const programs = new Map([...names, newcomer].map((name) => [name, released]));
  const cluster = await createCluster({
    names: [...names, newcomer],
    bare: [...names, newcomer],
    timing: { holdMs: 1000 },
    programOf: (name) => programs.get(name),
  });
  onTestFinished(() => cluster.stop());
  const run = async (name: string, ...args: string[]): Promise<string> => {
    const { exit, out, err } = await runCommand(programs.get(name) ?? cluster.program, args);
    expect(exit, err).toBe(0);
    return out.trim();
  };
  const { url, data } = cluster.node('master-1');
  await run('master-1', 'init', '--name', 'master-1', '--data', data);
  cluster.start('master-1');
  await cluster.leader();
  async function enrol(name: string): Promise<void> {
    const token = await run(
      name,
      'token',
      'create',
      '--role',
      'worker',
      '--url',
      url,
      '--data',
      data,
    );
    await run(name, 'join', token, '--name', name, '--data', cluster.node(name).data, '--no-start');
  }
  for (const name of names.slice(1)) {
    await enrol(name);
    cluster.start(name);
  }
  await cluster.voters(3);
  return { cluster, programs, enrol };
}

/** The routes, status fields and metrics that any node of the cluster shows. */
async function httpNamesOf(cluster: Cluster): Promise<Set<string>> {
  const lists = names.flatMap((name) =>
    [routesOf, statusFieldsOf, metricsOf].map((list) => list(cluster.node(name).url)),
  );
  return new Set((await Promise.all(lists)).flat());
}

async function download(cluster: Cluster, name: string, cid: string): Promise<string> {
  const response = await fetch(`${cluster.node(name).url}/v1/content/${cid}`, {
    headers: { authorization: `Bearer ${cluster.token(name)}` },
  });
  expect(response.status).toBe(200);
  return response.text();
}

/** Waits until every node is healthy, so that /status has no fields of a passing problem. */
const allHealthy = (cluster: Cluster) =>
  until(
    'every node sees all nodes healthy, without a reason against its own health',
    async () => {
      const pages = (await Promise.all(names.map(cluster.status))) as ({
        counts?: { healthy: number };
        health?: { reasons: unknown[] };
      } | null)[];
      const isHealthy = pages.every(
        (page) => page?.counts?.healthy === names.length && page.health?.reasons.length === 0,
      );
      return isHealthy || null;
    },
    { deadlineMs, seen: () => Promise.all(names.map(cluster.status)) },
  );

export async function upgradeFromLastRelease(): Promise<Upgraded> {
  const released = programOfCommit(releasedCommits['0.7.0']);
  const started = await startReleased(released);
  const { cluster, programs } = started;
  const load = createNameLoad(cluster, released);
  const identities = async () =>
    (await Promise.all(names.map(cluster.status))).map((page) => [
      page?.cluster.id,
      page?.node.peerId,
    ]);

  let entryNode = 'worker-2';
  const writer = createWriter({
    target: () => ({ url: cluster.node(entryNode).url, token: cluster.token(entryNode) }),
    prefix: 'k',
    lanes: 2,
  });
  onTestFinished(() => writer.stop());
  const moreWrites = () => {
    const wanted = writer.acknowledged.size + 50;
    return until('50 more writes', () => writer.acknowledged.size >= wanted || null, {
      deadlineMs,
    });
  };
  const files = new Map<string, string>();
  const addFileOn = async (name: string): Promise<void> => {
    for (const bytes of [50_000, 1000]) {
      const cid = await addFile(cluster, name, 3, 3, bytes);
      files.set(cid, await download(cluster, name, cid));
      await copiesWhere(cluster, cid, 'three', (holders) => holders.length === 3);
    }
  };
  /** Writes through the entry node until `work` has ended. That may fail during an election. */
  const underAdds = async (work: () => Promise<void>): Promise<void> => {
    let isDone = false;
    const adding = async (): Promise<void> => {
      for (; !isDone; await wait(250)) {
        const cid = await addFile(cluster, entryNode, 2, 3, 1000).catch(() => null);
        if (cid !== null) files.set(cid, await download(cluster, entryNode, cid));
      }
    };
    const naming = async (): Promise<void> => {
      for (; !isDone; await wait(250)) await load.attempt(entryNode);
    };
    await Promise.all([
      adding(),
      naming(),
      work().finally(() => {
        isDone = true;
      }),
    ]);
  };

  await moreWrites();
  await addFileOn('worker-1');
  await load.succeed('worker-1');
  await allHealthy(cluster);
  const identitiesBefore = await identities();
  const namesBefore = await httpNamesOf(cluster);
  expect([...namesBefore]).toEqual(
    expect.arrayContaining(['GET /status', '.members[].name', 'bellwether_http_request_seconds']),
  );

  // The master goes second, so each version leads a node of the other version.
  for (const name of ['worker-1', 'master-1', 'worker-2']) {
    if (entryNode === name) entryNode = 'worker-1';
    await until(
      `${name} is safe to stop`,
      async () => (await fetchAsOwner(`${cluster.node(name).url}/safe-to-stop`)).ok || null,
      { deadlineMs },
    );
    await underAdds(async () => {
      await cluster.signal(name, 'SIGTERM');
      await moreWrites();
      programs.delete(name);
      cluster.start(name);
      await cluster.voters(3);
      await cluster.leads('master-1');
      await moreWrites();
    });
    await addFileOn(name);
    // The last node to be upgraded sends content to the newer ones.
    if (name !== 'worker-2') await addFileOn('worker-2');
    for (const node of new Set([name, 'worker-2'])) await load.succeed(node);
  }
  await writer.stop();
  for (const name of names) await load.expectStored(name);

  expect(await identities()).toEqual(identitiesBefore);
  for (const name of names) {
    const check = async () =>
      compare(writer.acknowledged, await readIndex(cluster.node(name).url, 'k'));
    await expect.poll(check, { timeout: deadlineMs }).toMatchObject({ lost: [], doubled: [] });
  }
  for (const [cid, content] of files) {
    await copiesWhere(cluster, cid, 'three', (holders) => holders.length === 3);
    for (const name of names) expect(await download(cluster, name, cid)).toBe(content);
  }
  const missing = async () => {
    const namesNow = await httpNamesOf(cluster);
    // These lists are empty unless something is wrong, as it may be briefly on a busy machine.
    const emptyLists = ['.incidents', '.health.reasons', '.warnings'].filter(
      (list) => namesNow.has(list) && ![...namesNow].some((name) => name.startsWith(`${list}[]`)),
    );
    const isInEmptyList = (name: string) => emptyLists.some((list) => name.startsWith(`${list}[]`));
    // Every release has these only while copies are on their way.
    const whileCopying = ['.replication.arriving', '.replication.bytesWaiting'];
    return [...namesBefore].filter(
      (name) => !namesNow.has(name) && !isInEmptyList(name) && !whileCopying.includes(name),
    );
  };
  await expect.poll(missing, { timeout: deadlineMs, interval: 1000 }).toEqual([]);
  return started;
}
