/** Three holders with a gateway, kubo's API and S3 each, for the tests of writes under faults. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '#base/assert.ts';
import { catalogRowsIn } from './catalog-rows.ts';
import { createCluster, freePorts, until } from './cluster.ts';
import { carOf } from './folders.ts';
import { type Answer, carType, type Sending, send } from './requests.ts';
import type { S3Key } from './s3-requests.ts';
import { blocksOf, embeddedBlocks, storedBlocks } from './stored-blocks.ts';

export const nodes = ['master-1', 'master-2', 'worker-1'] as const;
export type NodeName = (typeof nodes)[number];

export const except = (...away: NodeName[]): NodeName[] =>
  nodes.filter((node) => !away.includes(node));

const deadline = { deadlineMs: 90_000, everyMs: 100 };

/** Waits until `wrong` returns null, and otherwise reports what it returned last. */
export async function eventually(
  what: string,
  wrong: () => Promise<unknown> | unknown,
  deadlineMs = deadline.deadlineMs,
): Promise<void> {
  const isRight = async () => (await wrong()) === null || null;
  await until(what, isRight, { ...deadline, deadlineMs, seen: async () => wrong() });
}

export async function createNameCluster({ isIndexed = false } = {}) {
  const ports = await freePorts(3 * nodes.length);
  const portsOf = (node: string) => {
    const at = 3 * nodes.indexOf(node as NodeName);
    return { kubo: ports[at], gateway: ports[at + 1], s3: ports[at + 2] };
  };
  const cluster = await createCluster({
    names: nodes,
    logLevel: 'info',
    configOf: (node) => ({
      clusterApi: { proxyPort: portsOf(node).kubo },
      gateway: { port: portsOf(node).gateway, host: '127.0.0.1', domain: 'example.org' },
      s3: { port: portsOf(node).s3 },
      index: { enabled: isIndexed },
    }),
  });
  const stores = new Map(
    nodes.map((node) => [node, embeddedBlocks(join(cluster.node(node).data, 'content'))]),
  );
  const storeOf = (node: NodeName) => present(stores.get(node), 'a store');

  function ask(
    node: NodeName,
    request: string,
    { port, token, ...sending }: Sending & { port?: 'kubo' | 'gateway'; token?: string } = {},
  ): Promise<Answer> {
    const url = port ? `http://127.0.0.1:${portsOf(node)[port]}` : cluster.node(node).url;
    return send({ url, token: token ?? cluster.token(node) }, request, sending);
  }

  /** Throws unless the request succeeds. */
  async function must(...asked: Parameters<typeof ask>): Promise<Answer> {
    const answer = await ask(...asked);
    if (answer.ok) return answer;
    throw new Error(`${asked[1]} on ${asked[0]}: ${answer.status} ${answer.text}`);
  }

  const s3Url = (node: NodeName): string => `http://127.0.0.1:${portsOf(node).s3}`;

  const gatewayUrl = (node: NodeName): string => `http://127.0.0.1:${portsOf(node).gateway}`;

  async function createKey(node: NodeName, fields: object = {}): Promise<S3Key & { id: string }> {
    const body = { scope: 'write', s3: true, ...fields };
    return (await must(node, 'POST /v1/api-tokens', { body })).json as never;
  }

  /** Resolves once the node has applied every write that was acknowledged before. */
  async function catchUp(node: NodeName): Promise<void> {
    await must(node, 'GET /v1/names?limit=1&consistency=linearizable&timeoutMs=60000');
  }

  async function rootOf(node: NodeName, name: string): Promise<string> {
    const request = `GET /v1/names/${name}?consistency=linearizable&timeoutMs=60000`;
    return present((await must(node, request)).json.cid, 'the CID of a name');
  }

  /** The text of a file such as `@NAME/PATH` or `CID`; null if there is no such file. */
  async function read(node: NodeName, reference: string): Promise<string | null> {
    await catchUp(node);
    const { ok, status, text } = await ask(node, `GET /v1/content/${reference}`);
    if (ok || status === 404) return ok ? text : null;
    throw new Error(`reading ${reference} on ${node}: ${status} ${text}`);
  }

  /** Makes these texts the next version of the name, as `sync` does. */
  async function sync(node: NodeName, name: string, texts: Record<string, string>, query = '') {
    const files = Object.entries(texts).map(([path, text]) => [path, Buffer.from(text)] as const);
    const body = await carOf(new Map(files));
    const headers = { 'content-type': carType };
    return ask(node, `POST /v1/names/${name}/content?${query}`, { body, headers });
  }

  /** The nodes whose stores have every block below the CID. */
  const holdersOf = (cid: string): NodeName[] =>
    nodes.filter((node) => blocksOf(cid, [storedBlocks(cluster.node(node).data)]) !== null);

  /** Waits until `count` stores have the content, and the leader counts those copies. */
  function copied(cid: string, count: number): Promise<void> {
    return eventually(`${cid} has ${count} copies`, async () => {
      const { verified } = (await ask(nodes[0], `GET /v1/pins/${cid}`)).json;
      const holders = Number(verified) >= count ? holdersOf(cid) : [];
      return holders.length >= count ? null : { verified, holders };
    });
  }

  async function ready(node: NodeName): Promise<void> {
    await eventually(`${node} is ready`, async () => {
      const { ok, text } = await send({ url: cluster.node(node).url, token: '' }, 'GET /readyz');
      return ok ? null : text;
    });
  }

  /** Starts the nodes that are down, and waits until any one node may be lost. */
  async function startAll(): Promise<void> {
    cluster.startAll();
    await Promise.all(nodes.map(ready));
    await cluster.voters(nodes.length);
  }

  function lead(node: NodeName): Promise<void> {
    return eventually(`${node} leads`, async () => {
      if ((await cluster.leader()) === node) return null;
      return (await ask(node, 'POST /v1/leader/transfer', { body: { to: node } })).text;
    });
  }

  /** Restarts the node with a store that takes no more bytes, or with an unlimited one. */
  async function setFull(node: NodeName, isFull: boolean): Promise<void> {
    const path = join(cluster.dir, `${node}.yaml`);
    const config = JSON.parse(readFileSync(path, 'utf8'));
    const content = { ...config.content, reserveBytes: isFull ? 2 ** 50 : undefined };
    writeFileSync(path, JSON.stringify({ ...config, content }));
    await cluster.signal(node, 'SIGTERM');
    await startAll();
  }

  const catalogRows = (node: NodeName) => catalogRowsIn(cluster.node(node).data);

  const requests = { ask, must, gatewayUrl, s3Url, createKey, catchUp, rootOf, read, sync };
  const stored = { storeOf, holdersOf, copied, catalogRows };
  return { cluster, ready, startAll, lead, setFull, ...requests, ...stored };
}
