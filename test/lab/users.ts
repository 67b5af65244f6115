/** What the lab's scenarios do as users of the cluster. */
import { equal, ok } from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { until } from '../e2e/ask.ts';
import { blocksOf, storedBlocks } from '../e2e/stored-blocks.ts';
import type { Sites } from './sites.ts';

export const patience = { deadlineMs: 60_000, everyMs: 200 };

export async function upload({ ask }: Sites, name: string, request: string, bytes: Uint8Array) {
  const [method = '', path = ''] = request.split(' ');
  const headers = { 'content-type': 'application/octet-stream' };
  const answer = await ask(name, path, { method, headers, body: Buffer.from(bytes) });
  const text = await answer.text();
  ok(answer.ok, `${request} at ${name}: ${text}`);
  return JSON.parse(text).cid as string;
}

/** The nodes whose stores have every block. */
export const holdersOf = ({ cluster }: Sites, cid: string): string[] =>
  cluster.nodes
    .filter(({ data }) => blocksOf(cid, [storedBlocks(data)]) !== null)
    .map(({ name }) => name);

export async function read({ ask }: Sites, name: string, path: string): Promise<Buffer> {
  const answer = await ask(name, `/v1/content/${path}`);
  const bytes = Buffer.from(await answer.arrayBuffer());
  equal(answer.status, 200, `${path} at ${name}: ${bytes.subarray(0, 300)}`);
  return bytes;
}

/** Waits until every node takes copies. */
export async function start(sites: Sites): Promise<void> {
  const { cluster } = sites;
  cluster.startAll();
  await cluster.leads('master-1', 90_000);
  const all = cluster.nodes.length;
  const knowsAll = async () => (await cluster.status('master-1'))?.members.length === all || null;
  await until('all have joined', knowsAll, patience);
  await upload(
    sites,
    'master-1',
    `POST /v1/content?name=file&min=${all}&max=${all}&wait=true`,
    randomBytes(9),
  );
}
