/**
 * Release 0.7 creates a fleet on the engine ipfs-cluster. The current build then replaces it
 * machine by machine under constant adds. Every kubo must have every acknowledged file afterwards.
 */
import { setTimeout as wait } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { addFile } from '../daemons/add-file.ts';
import { createDaemonCluster, type DaemonCluster } from '../daemons/daemon-cluster.ts';
import { service } from '../daemons/shared-fleet.ts';
import { getJson } from '../e2e/ask.ts';
import { runCommand } from '../e2e/command.ts';
import { fetchAsOwner } from '../e2e/owner.ts';
import { programOfCommit, releasedCommits } from './releases.ts';

const first = 'master-1';
const services = [first, 'master-2', 'worker-1'];
const follower = 'leecher-1';
const names = [...services, follower];
const addsPerStep = 10;
/** The highest `max` stands for everywhere, which includes the follower. */
const everywhere = { min: 2, max: 100 };

const poll = <T>(ask: () => T | Promise<T>) => expect.poll(ask, { timeout: 90_000, interval: 500 });

const peerOf = (name: string): string => (name === follower ? 'ipfs_cluster_follow' : service);

/** Only the released program writes the folders. */
async function foundWith(released: string, cluster: DaemonCluster): Promise<void> {
  async function run(name: string, ...words: string[]): Promise<string> {
    const args = [...words, '--data', cluster.node(name).data];
    const { exit, out, err } = await runCommand(released, args);
    expect(exit, err).toBe(0);
    return out.trim();
  }
  await run(first, 'init', '--name', first);
  cluster.start(first);
  await cluster.leader();
  for (const { name, role } of cluster.nodes.slice(1)) {
    const token = await run(first, 'token', 'create', '--role', role, '--name', name);
    await run(name, 'join', token, '--no-start');
    cluster.start(name);
  }
  await cluster.voters(services.length);
  for (const name of names) await cluster.runs(name, peerOf(name));
}

/** Adds through each service's machine in turn. An add may fail while a machine restarts. */
function startAdding(cluster: DaemonCluster) {
  /** The text of each acknowledged file, by its CID. */
  const files = new Map<string, string>();
  let isStopped = false;
  async function work(): Promise<void> {
    for (let i = 0; !isStopped; i++) {
      const node = services[i % services.length] ?? first;
      const cid = await addFile(cluster, node, `file-${i}`, everywhere).catch(() => null);
      if (cid !== null) files.set(cid, `file-${i}`.repeat(1000));
      await wait(250);
    }
  }
  const working = work();
  return {
    files,
    more: async (): Promise<void> => {
      const wanted = files.size + addsPerStep;
      await poll(() => files.size).toBeGreaterThanOrEqual(wanted);
    },
    stop: (): Promise<void> => {
      isStopped = true;
      return working;
    },
  };
}

/** What a machine lacks of the files, after a garbage collection in its kubo. */
async function lackedBy(cluster: DaemonCluster, name: string, files: ReadonlyMap<string, string>) {
  async function call(type: string, method: string, path: string): Promise<string> {
    const response = await fetchAsOwner(`${(await cluster.daemon(name, type))?.url}/${path}`, {
      method,
    });
    return response.text();
  }
  const pinset = await call(peerOf(name), 'GET', 'allocations');
  await call('ipfs', 'POST', 'api/v0/repo/gc');
  const pins = await call('ipfs', 'POST', 'api/v0/pin/ls?type=recursive');
  const lacked: string[] = [];
  for (const [cid, text] of files) {
    const stored = await call('ipfs', 'POST', `api/v0/cat?offline=true&arg=${cid}`);
    if (!pinset.includes(cid)) lacked.push(`the pinset of ${name} lacks ${cid}`);
    if (!pins.includes(cid)) lacked.push(`the kubo of ${name} does not pin ${cid}`);
    if (stored !== text) lacked.push(`the kubo of ${name} can't read ${cid}`);
  }
  return lacked;
}

test('a rolling upgrade from 0.7 on the engine ipfs-cluster loses no file', async () => {
  const released = programOfCommit(releasedCommits['0.7.0']);
  const programs = new Map(names.map((name) => [name, released]));
  const cluster = await createDaemonCluster({
    names,
    bare: names,
    workersMayLead: true,
    engine: 'ipfs-cluster',
    more: { index: { enabled: false } },
    programOf: (name) => programs.get(name),
  });
  onTestFinished(cluster.end);
  await foundWith(released, cluster);
  const adds = startAdding(cluster);
  onTestFinished(adds.stop);
  await adds.more();
  await poll(() => lackedBy(cluster, follower, new Map([...adds.files].slice(0, 1)))).toEqual([]);

  for (const name of names) {
    await poll(() => getJson(`${cluster.node(name).url}/safe-to-stop`)).not.toBeNull();
    await cluster.signal(name, 'SIGTERM');
    await adds.more();
    programs.delete(name);
    cluster.start(name);
    await cluster.runs(name, peerOf(name));
    await cluster.voters(services.length);
    await adds.more();
  }
  await adds.stop();

  for (const name of names) await poll(() => lackedBy(cluster, name, adds.files)).toEqual([]);
  for (const name of names)
    await poll(async () => (await cluster.status(name))?.incidents).toEqual([]);
  const page = await cluster.status(await cluster.leader());
  expect(page?.replication?.pins).toBeGreaterThanOrEqual(adds.files.size);
});
