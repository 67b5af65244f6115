/** Every way to give the cluster new content, each with default settings. */
import { equal, ok } from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Client as McpClient, StreamableHTTPClientTransport } from '@modelcontextprotocol/client';
import { type Client, createClient } from '#api/client/index.ts';
import type { Cluster } from './cluster.ts';
import { jsonOf, runCommand } from './command.ts';

export interface Entrance {
  readonly cluster: Cluster;
  /** The node that takes the content. */
  readonly name: string;
  readonly clusterApiPort: number;
  readonly kuboPort: number;
}

/** Resolves with the CID as soon as the write is answered. */
type Door = (at: Entrance, bytes: Buffer) => Promise<string>;

/** A message of MCP has the content as base64, and at most 1 MiB. */
const mcpBytesMax = 700_000;

const newName = (): string => `door-${randomUUID().slice(0, 8)}`;
const headersOf = ({ cluster, name }: Entrance) => ({
  authorization: `Bearer ${cluster.token(name)}`,
});

function urlOf({ cluster, name }: Entrance, path: string, port?: number): URL {
  const url = new URL(path, cluster.node(name).url);
  if (port !== undefined) url.port = String(port);
  return url;
}

async function post(at: Entrance, url: URL, body: Buffer | FormData) {
  const type = body instanceof FormData ? {} : { 'content-type': 'application/octet-stream' };
  const answer = await fetch(url, { method: 'POST', headers: { ...headersOf(at), ...type }, body });
  const text = await answer.text();
  ok(answer.ok, `${url}: ${text}`);
  return JSON.parse(text);
}

function formOf(bytes: Buffer): FormData {
  const form = new FormData();
  form.set('file', new Blob([new Uint8Array(bytes)]), 'file');
  return form;
}

async function command({ cluster, name }: Entrance, ...words: string[]): Promise<string> {
  const to = ['--url', cluster.node(name).url, '--token', cluster.token(name), '--json'];
  const env = { XDG_CACHE_HOME: join(cluster.dir, 'cache') };
  const ended = await runCommand(cluster.program, [...words, ...to], { env });
  equal(ended.exit, 0, ended.err);
  return jsonOf<{ cid: string }>(ended).cid;
}

function folderOf({ cluster }: Entrance, bytes: Buffer): string {
  const folder = mkdtempSync(join(cluster.dir, 'door-'));
  writeFileSync(join(folder, 'file'), bytes);
  return folder;
}

async function withClient<T>(at: Entrance, use: (client: Client) => Promise<T>): Promise<T> {
  const { cluster, name } = at;
  const client = createClient({ urls: cluster.node(name).url, token: cluster.token(name) });
  return use(client).finally(() => client.close());
}

/** Content that only this node is known to have. */
const storedAtOnce: Door = async (at, bytes) =>
  (await post(at, urlOf(at, `/v1/content?name=${newName()}&wait=false`), bytes)).cid;

const mcp: Door = async (at, bytes) => {
  const status = await withClient(at, (client) => client.getStatus());
  const url = urlOf(at, '/mcp', status.mcp?.port ?? undefined);
  const client = new McpClient({ name: 'test', version: '0' });
  await client.connect(
    new StreamableHTTPClientTransport(url, { requestInit: { headers: headersOf(at) } }),
  );
  const base64 = bytes.subarray(0, mcpBytesMax).toString('base64');
  const answer = await client.callTool({ name: 'add_content', arguments: { name: 'f', base64 } });
  void client.close();
  const [cid] = /\bbaf\w+/.exec(JSON.stringify(answer)) ?? [];
  ok(cid !== undefined && answer.isError !== true, JSON.stringify(answer));
  return cid;
};

export const doors = {
  add: (at, bytes) => command(at, 'add', join(folderOf(at, bytes), 'file')),
  sync: (at, bytes) => command(at, 'sync', folderOf(at, bytes), newName()),
  'pin add': async (at, bytes) => command(at, 'pin', 'add', await storedAtOnce(at, bytes)),
  'name set': async (at, bytes) =>
    command(at, 'name', 'set', newName(), await storedAtOnce(at, bytes)),
  'HTTP, as the dashboard uploads': async (at, bytes) =>
    (await post(at, urlOf(at, `/v1/content?name=${newName()}`), bytes)).cid,
  'the typed client': async (at, body) =>
    (await withClient(at, (client) => client.addContent({ name: newName(), body }))).cid,
  MCP: mcp,
  "kubo's add": async (at, bytes) =>
    (await post(at, urlOf(at, '/api/v0/add?cid-version=1', at.kuboPort), formOf(bytes))).Hash,
  "ipfs-cluster's add": async (at, bytes) =>
    (await post(at, urlOf(at, '/add?cid-version=1', at.clusterApiPort), formOf(bytes))).cid,
} satisfies Record<string, Door>;

/** Does the work while the cluster is paused. */
export async function inPause<T>(at: Entrance, work: () => Promise<T>): Promise<T> {
  await withClient(at, (client) => client.pauseCluster({ body: { reason: 'test' } }));
  return work().finally(() => withClient(at, (client) => client.resumeCluster()));
}
