/** A burst of small files for three real agents, and what their disks hold afterwards. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { CID } from 'multiformats/cid';
import { expect, onTestFinished } from 'vitest';
import { type Cluster, createCluster, until } from './cluster.ts';
import { embeddedBlocks, keyOf } from './stored-blocks.ts';

export const names = ['master-1', 'master-2', 'worker-1'];
export const deadlineMs = 90_000;

export async function startThree(config: Record<string, unknown> = {}): Promise<Cluster> {
  const timing = { repairGraceMs: 3000 };
  const cluster = await createCluster({ names, timing, configOf: () => config });
  onTestFinished(() => cluster.stop());
  cluster.startAll();
  await cluster.voters(3);
  return cluster;
}

export const post = (cluster: Cluster, name: string, path: string, body: Uint8Array | object) =>
  fetch(`${cluster.node(name).url}${path}`, {
    method: 'POST',
    headers: {
      authorization: `Bearer ${cluster.token(name)}`,
      'content-type': body instanceof Uint8Array ? 'application/octet-stream' : 'application/json',
    },
    body: body instanceof Uint8Array ? Buffer.from(body) : JSON.stringify(body),
  });

/** Adds files on one node until `count` are acknowledged. Their CIDs go into `cids`. */
export async function burst(
  cluster: Cluster,
  name: string,
  count: number,
  cids: string[],
  bytes = 100,
) {
  const lane = async (): Promise<void> => {
    while (cids.length < count) {
      const answer = await post(
        cluster,
        name,
        '/v1/content?name=f&min=2&max=2',
        randomBytes(bytes),
      );
      const { cid } = (await answer.json()) as { cid?: string };
      if (cid !== undefined) cids.push(cid);
    }
  };
  await Promise.all(Array.from({ length: 8 }, lane));
}

export const storeOf = (cluster: Cluster, name: string) =>
  embeddedBlocks(join(cluster.node(name).data, 'content'));

/** The CIDs whose block is stored on fewer than two of the running nodes. */
export function lackingCopies(cluster: Cluster, cids: readonly string[]): string[] {
  const running = names.filter((name) => cluster.node(name).running());
  const stored = running.map((name) => new Set(storeOf(cluster, name).keys()));
  return cids.filter((cid) => stored.filter((keys) => keys.has(keyOf(CID.parse(cid)))).length < 2);
}

/** Waits until the leader calls every pin verified, and checks that against the disks. */
export async function expectAllCopied(cluster: Cluster, cids: readonly string[]): Promise<void> {
  const summary = async () => (await cluster.status(await cluster.leader()))?.replication;
  const isVerified = async () => {
    const { pins = 0, underReplicated, checking } = (await summary()) ?? {};
    return (pins >= cids.length && underReplicated === 0 && checking === 0) || null;
  };
  await until('all pins are verified', isVerified, { deadlineMs, seen: summary });
  expect(lackingCopies(cluster, cids)).toEqual([]);
}
