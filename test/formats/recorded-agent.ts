/** What the recording of a running agent and its test have in common. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import {
  createDaemonCluster,
  type DaemonCluster,
  type DaemonClusterOptions,
} from '../daemons/daemon-cluster.ts';
import { freePorts } from '../e2e/cluster.ts';
import type { RecordedBuckets } from './recorded-buckets.ts';
import type { RecordedFederation } from './recorded-federation.ts';

export const name = 'master-1';

/** A request, and the part of its answer that every later release must give too. */
export interface Exchange {
  readonly path: string;
  readonly token: string;
  readonly body?: object;
  readonly status: number;
  readonly answer: unknown;
  /** Whether a cluster that is restored from the backup gives this answer as well. */
  readonly inBackup: boolean;
}

export type Engine = 'embedded' | 'kubo' | 'ipfs-cluster';

export interface Recording {
  /** @default kubo */
  readonly engine?: Engine;
  readonly endedAtMs: number;
  /** The recursive pins of the node's kubo, with their names. */
  readonly kuboPins: readonly string[];
  readonly exchanges: readonly Exchange[];
  /** Recorded from release 0.5.0 on. */
  readonly buckets?: RecordedBuckets;
  /** What is in `target.tar.gz`. Recorded from release 0.5.0 on. */
  readonly target?: { readonly passphrase: string; readonly snapshot: string };
  /** Recorded from release 0.6.0 on, with the engine `ipfs-cluster`. */
  readonly federation?: RecordedFederation;
}

export interface LoneMaster extends DaemonCluster {
  readonly s3Url: string;
}

/** An embeddings API whose vectors count vowels, so that no model is needed. */
async function serveEmbeddings(): Promise<{ url: string; close(): void }> {
  const server = createServer(async (request, response) => {
    const { input } = (await json(request)) as { input: string[] };
    const data = input.map((text, index) => ({
      index,
      embedding: [...'aeiou'].map((vowel) => text.split(vowel).length),
    }));
    response.setHeader('content-type', 'application/json').end(JSON.stringify({ data }));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  return { url: `http://127.0.0.1:${port}`, close: () => server.close().closeAllConnections() };
}

/** The port of each cluster's public gateway. */
const gatewayPorts = new WeakMap<DaemonCluster, number>();

export const isShareLink = ({ path }: { readonly path: string }): boolean =>
  path.startsWith('/share/');

/** One master that runs kubo, and a service if its engine needs one. The caller makes its folder. */
export async function createLoneMaster(
  options: Pick<DaemonClusterOptions, 'env' | 'programOf'> & {
    readonly engine: Engine;
    readonly hasGateway?: boolean;
    readonly hasS3?: boolean;
  },
): Promise<LoneMaster> {
  const embeddings = await serveEmbeddings();
  const [port = 0, s3Port = 0] = await freePorts(2);
  const s3 = options.hasS3 === true && { s3: { port: s3Port } };
  const gateway = options.hasGateway === true && { gateway: { port, host: '127.0.0.1' } };
  const noService = options.engine !== 'ipfs-cluster' && { ipfs_cluster_service: {} };
  const cluster = await createDaemonCluster({
    ...options,
    names: [name],
    bare: [name],
    workersMayLead: true,
    daemonsOf: () => ({ ...noService, ipfs_cluster_follow: {} }),
    env: { ...options.env, BELLWETHER_INDEX_EMBEDDER: embeddings.url },
    more: { index: { model: 'vowels' }, ...gateway, ...s3 },
  });
  const master = {
    ...cluster,
    s3Url: `http://127.0.0.1:${s3Port}`,
    end: () => cluster.end().finally(embeddings.close),
  };
  gatewayPorts.set(master, port);
  return master;
}

/** Bytes are sent as they are, and other bodies as JSON. An answer that is not JSON stays text. */
export async function send(
  cluster: DaemonCluster,
  request: { method?: string; path: string; token: string; body?: object; type?: string },
): Promise<{ status: number; answer: unknown }> {
  const { path, token, body, type = 'application/json' } = request;
  const gateway = `http://127.0.0.1:${gatewayPorts.get(cluster)}`;
  const response = await fetch(
    `${isShareLink(request) ? gateway : cluster.node(name).url}${path}`,
    {
      method: request.method ?? (body === undefined ? 'GET' : 'POST'),
      headers: { authorization: `Bearer ${token}`, ...(body && { 'content-type': type }) },
      body: body instanceof Uint8Array ? Buffer.from(body) : (JSON.stringify(body) ?? null),
    },
  );
  const text = await response.text();
  const isJson = response.headers.get('content-type')?.includes('json') === true && text !== '';
  return { status: response.status, answer: isJson ? JSON.parse(text) : text };
}
