/** A burst of small files for three real agents, and what their disks hold afterwards. */
import { randomBytes } from 'node:crypto';
import { globSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { blockKey, parseCid } from '../../src/content/formats/cid-text.ts';
import { type Cluster, createCluster, until } from './cluster.ts';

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
export async function burst(cluster: Cluster, name: string, count: number, cids: string[]) {
  const lane = async (): Promise<void> => {
    while (cids.length < count) {
      const answer = await post(cluster, name, '/v1/content?name=f&min=2&max=2', randomBytes(100));
      const { cid } = (await answer.json()) as { cid?: string };
      if (cid !== undefined) cids.push(cid);
    }
  };
  await Promise.all(Array.from({ length: 8 }, lane));
}

export const blockFilesOf = (cluster: Cluster, name: string): string[] =>
  globSync(join(cluster.node(name).data, 'content/blocks/*/*.data'));

/** The CIDs that have fewer than two block files on the running nodes. */
export function lackingFiles(cluster: Cluster, cids: readonly string[]): string[] {
  const running = names.filter((name) => cluster.node(name).running());
  const files = running.flatMap((name) => blockFilesOf(cluster, name));
  const byName = Map.groupBy(files, (path) => path.split('/').at(-1));
  const copiesOf = (cid: string) => byName.get(`${blockKey(parseCid(cid, 'cid'))}.data`) ?? [];
  return cids.filter((cid) => copiesOf(cid).length < 2);
}

/** Waits until the leader calls every pin verified, and checks that against the disks. */
export async function expectAllCopied(cluster: Cluster, cids: readonly string[]): Promise<void> {
  const summary = async () => (await cluster.status(await cluster.leader()))?.replication;
  const isVerified = async () => {
    const { pins = 0, underReplicated, checking } = (await summary()) ?? {};
    return (pins >= cids.length && underReplicated === 0 && checking === 0) || null;
  };
  await until('all pins are verified', isVerified, { deadlineMs, seen: summary });
  expect(lackingFiles(cluster, cids)).toEqual([]);
}
