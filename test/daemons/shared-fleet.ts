/** Masters with the engine ipfs-cluster, and what tests do to their services and find in kubo. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { createClient } from '#api/client/index.ts';
import { clusterPinRows } from '#cluster/catalog/fleet/cluster-pins.ts';
import { openMarkFile } from '#fleet/federation/mark-file.ts';
import { until } from '../e2e/cluster.ts';
import { runCommand } from '../e2e/command.ts';
import { fetchAsOwner } from '../e2e/owner.ts';
import { addFile } from './add-file.ts';
import { createDaemonCluster, type DaemonClusterOptions } from './daemon-cluster.ts';

export const service = 'ipfs_cluster_service';
export const poll = <T>(ask: () => Promise<T>) =>
  expect.poll(ask, { timeout: 90_000, interval: 250 });

export type SharedFleet = Awaited<ReturnType<typeof createSharedFleet>>;

export async function createSharedFleet(
  names: readonly string[],
  more: Pick<DaemonClusterOptions, 'daemonsOf' | 'kubo' | 'programOf'> = {},
) {
  const cluster = await createDaemonCluster({
    names,
    workersMayLead: false,
    engine: 'ipfs-cluster',
    more: { index: { enabled: false } },
    ...more,
  });

  async function call(node: string, type: string, path: string, method = 'POST') {
    const response = await fetchAsOwner(`${(await cluster.daemon(node, type))?.url}/${path}`, {
      method,
    });
    return { ok: response.ok, text: await response.text() };
  }

  async function withClient<T>(
    node: string,
    work: (client: ReturnType<typeof createClient>) => Promise<T>,
  ): Promise<T> {
    const client = createClient({ urls: cluster.node(node).url, token: cluster.token(node) });
    try {
      return await work(client);
    } finally {
      await client.close();
    }
  }

  const run = (node: string, ...words: string[]) =>
    runCommand(cluster.program, [...words, '--data', cluster.node(node).data]);

  async function cli(node: string, ...words: string[]): Promise<string> {
    const { exit, out, err } = await run(node, ...words);
    expect(exit, err).toBe(0);
    return out;
  }

  const pinsetFolder = (node: string): string =>
    join(cluster.node(node).data, 'daemons', service, 'home/pebble');

  /** The CIDs in a service's pinset, sorted. */
  async function pinset(node: string): Promise<string[]> {
    const { text } = await call(node, service, 'allocations', 'GET');
    const lines = text.split('\n').filter((line) => line !== '');
    return lines.map((line): string => JSON.parse(line).cid).sort();
  }

  /** The CIDs of the cluster's pins, sorted. */
  const pins = (node: string): Promise<string[]> =>
    withClient(node, async (client) => (await client.listPins()).pins.map(({ cid }) => cid).sort());

  return {
    cluster,
    call,
    run,
    cli,
    withClient,
    pinset,
    pins,
    pinsetFolder,
    start: async (): Promise<void> => {
      cluster.startAll();
      for (const name of names) await cluster.runs(name, service);
      await cluster.leader();
    },
    add: (node: string, text: string, copies: number): Promise<string> =>
      addFile(cluster, node, text, { min: copies, max: copies }),
    /** Waits until the leader has recorded that its service lists these pins. */
    shared: async (node: string, cids: readonly string[]): Promise<void> => {
      const seen = () => withClient(node, (client) => client.listAdoptedPins({ limit: 100 }));
      const areListed = async () => {
        const listed = (await seen()).cids;
        return cids.every((cid) => listed.includes(cid)) || null;
      };
      await until('the pins are shared', areListed, { deadlineMs: 90_000, everyMs: 250, seen });
    },
    /** Waits until a node's disk has the evidence that its service lists this shared pin. */
    witnessed: async (node: string, cid: string): Promise<void> => {
      const seen = async () => openMarkFile(cluster.node(node).data).read();
      const { index: type, key } = clusterPinRows.at(cid);
      const isMarked = async () => {
        const mark = await seen();
        const row = await withClient(node, (client) => client.getIndexEntry({ type, key }));
        return (mark !== null && mark.index >= row.version && !mark.exceptions.has(cid)) || null;
      };
      await until('the mark covers it', isMarked, { deadlineMs: 90_000, everyMs: 250, seen });
    },
    /** A killed service forgets any number of its latest pins. This makes it all of them. */
    wipePinset: (node: string): void => rmSync(pinsetFolder(node), { recursive: true }),
    /** Kills every agent and daemon at once. */
    cutPower: async (): Promise<void> => {
      const daemons = (await Promise.all(names.map(cluster.daemons))).flat();
      const killed = names.map((name) => cluster.signal(name, 'SIGKILL'));
      for (const { pid } of daemons) if (pid !== null) process.kill(-pid, 'SIGKILL');
      await Promise.all(killed);
    },
    /** What a kubo has of each file by itself, after its garbage collection. */
    storedIn: async (node: string, cids: readonly string[]): Promise<string[]> => {
      await call(node, 'ipfs', 'api/v0/repo/gc');
      const reads = cids.map((cid) => call(node, 'ipfs', `api/v0/cat?offline=true&arg=${cid}`));
      return (await Promise.all(reads)).map(({ text }) => text);
    },
  };
}
