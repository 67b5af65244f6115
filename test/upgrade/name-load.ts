/** Syncs one name and edits another, and checks afterwards that nothing acknowledged is lost. */
import { randomUUID } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { Cluster } from '../e2e/cluster.ts';
import { jsonOf, runCommand } from '../e2e/command.ts';
import { fetchAsOwner } from '../e2e/owner.ts';

/** The name keeps twice as many, since a sync that failed may have made a version too. */
const checkedVersions = 10;
const patience = { timeout: 60_000, interval: 250 };

export interface NameLoad {
  /** One sync and one edit through this node. Either may fail, as during an election. */
  attempt(node: string): Promise<void>;
  /** Repeats each until it succeeds. */
  succeed(node: string): Promise<void>;
  expectStored(node: string): Promise<void>;
}

/** `program` runs the syncs. */
export function createNameLoad(cluster: Cluster, program: string): NameLoad {
  const folder = join(cluster.dir, 'synced');
  mkdirSync(folder);
  for (let at = 0; at < 40; at++) writeFileSync(join(folder, `${at}.txt`), `file ${at}`);
  /** Each has a path below `/v1/content/`, and its text. */
  const synced: [string, string][] = [];
  const edited: [string, string][] = [];
  const headersOf = (node: string) => ({ authorization: `Bearer ${cluster.token(node)}` });

  async function sync(node: string): Promise<string> {
    const text = randomUUID();
    writeFileSync(join(folder, 'changed.txt'), text);
    const how = ['--keep', `${2 * checkedVersions}`, '--no-index', '--wait', '--json'];
    const words = ['sync', folder, 'synced', ...how, '--data', cluster.node(node).data];
    const ended = await runCommand(program, words, { deadlineMs: 20_000 });
    if (ended.exit !== 0) return ended.out + ended.err;
    synced.push([`${jsonOf<{ cid: string }>(ended).cid}/changed.txt`, text]);
    return 'done';
  }

  async function edit(node: string): Promise<string> {
    const text = randomUUID();
    const url = `${cluster.node(node).url}/v1/names/edited/files/${text}.txt`;
    const signal = AbortSignal.timeout(20_000);
    const request = { method: 'PUT', headers: headersOf(node), body: text, signal };
    const response = await fetchAsOwner(url, request).catch(String);
    if (typeof response === 'string') return response;
    const answer = await response.text();
    if (!response.ok) return answer;
    edited.push([`@edited/${text}.txt`, text]);
    return 'done';
  }

  const writes = [sync, edit];
  return {
    attempt: async (node) => void (await Promise.all(writes.map((write) => write(node)))),
    succeed: async (node) => {
      for (const write of writes) await expect.poll(() => write(node), patience).toBe('done');
    },
    expectStored: async (node) => {
      for (const [path, text] of [...synced.slice(-checkedVersions), ...edited]) {
        const url = `${cluster.node(node).url}/v1/content/${path}`;
        const read = async () => (await fetch(url, { headers: headersOf(node) })).text();
        await expect.poll(read, patience).toBe(text);
      }
    },
  };
}
