/** Two agents that have used every part of their data folders, and copies of those folders. */
import { cpSync, globSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '#base/assert.ts';
import { bytesOf } from '../conformance/content.ts';
import { type Cluster, createCluster, until } from '../e2e/cluster.ts';
import { tarOf, wideFiles } from '../e2e/folders.ts';
import { send, tarType } from '../e2e/requests.ts';
import { blocksOf, keyOf, storedBlocks } from '../e2e/stored-blocks.ts';
import type { BadDisk } from './bad-disk.ts';

export const victim = 'master-1';
export const peer = 'worker-1';

export interface StoredPin {
  readonly cid: string;
  readonly keys: readonly string[];
  /** Whether the peer has a copy too. */
  readonly isShared: boolean;
}

export async function call(
  cluster: Cluster,
  request: string,
  body?: Uint8Array | object,
  type?: string,
) {
  const to = { url: cluster.node(victim).url, token: cluster.token(victim) };
  const headers = { ...(type && { 'content-type': type }) };
  const { ok, status, text } = await send(to, request, { body, headers, deadlineMs: 30_000 });
  if (!ok) throw new Error(`${request}: ${status} ${text}`);
  return JSON.parse(text);
}

export const searchFor = async (cluster: Cluster, word: string): Promise<boolean> =>
  (await call(cluster, `GET /v1/search?q=${word}`)).hits.length > 0;

export const historyRequest = 'GET /v1/history?metric=bytes_stored';

export async function createUsedCluster(disk: BadDisk) {
  const cluster = await createCluster({ names: [victim, peer], isLean: false, ...disk.options });
  const copyOf = (kind: string, name: string): string => join(cluster.dir, `${kind}-${name}`);
  const pins: StoredPin[] = [];
  const rows: string[] = [];

  async function add(bytes: Uint8Array, name: string, copies: number): Promise<void> {
    const on = copies === 1 ? `&on=${victim}` : '';
    const query = `name=${name}&min=${copies}&max=${copies}&wait=true&profile=kubo-cidv1${on}`;
    note(await call(cluster, `POST /v1/content?${query}`, bytes), copies);
  }

  /** The folders of the rounds differ in one file, so they share most shards and link spans. */
  async function addWide(round: number): Promise<void> {
    const files = new Map(wideFiles('wide', 'swept')).set('wide/own', Buffer.from(`${round}`));
    const request = `POST /v1/content?name=wide-${round}&min=2&max=2&wait=true&index=false`;
    note(await call(cluster, request, await tarOf(files), tarType), 2);
  }

  function note({ cid }: { cid: string }, copies: number): void {
    const blocks = present(blocksOf(cid, [storedBlocks(cluster.node(victim).data)]), 'its blocks');
    pins.push({ cid, keys: blocks.map(keyOf), isShared: copies > 1 });
  }

  async function use(round: number): Promise<void> {
    cluster.startAll();
    await cluster.leader();
    await cluster.voters(2);
    const sizes = [100, 900, 9000, 300_000];
    for (const [i, size] of [...sizes, ...sizes, ...sizes].entries())
      await add(bytesOf(100 * round + i, size), `file-${round}-${i}`, i < 8 ? 2 : 1);
    if (round > 1) await addWide(round);
    await add(Buffer.from(`The heron${round} stands in the river.`), `text-${round}.txt`, 2);
    const found = async () => (await searchFor(cluster, `heron${round}`)) || null;
    await until('the text is found', found, { deadlineMs: 60_000, everyMs: 200 });
    const keys = Array.from({ length: 60 }, (_, i) => `/v1/index/peer_lists/row-${round}-${i}`);
    const value = { text: 'x'.repeat(2000 * round) };
    await Promise.all(keys.map((key) => call(cluster, `PUT ${key}`, value)));
    rows.push(...keys.slice(-2));
    const sampled = async () => (await call(cluster, historyRequest)).points.length > 0 || null;
    await until('the history has a sample', sampled, { deadlineMs: 60_000, everyMs: 500 });
  }

  async function endAll(signal: NodeJS.Signals): Promise<void> {
    const running = cluster.nodes.filter((node) => node.running());
    await Promise.all(running.map(({ name }) => cluster.signal(name, signal)));
  }

  function keep(kind: string): void {
    for (const { name, data } of cluster.nodes)
      cpSync(data, copyOf(kind, name), { recursive: true });
  }

  async function prepare(): Promise<void> {
    // As flags of an earlier start would have left them.
    writeFileSync(join(cluster.node(victim).data, 'engine'), 'embedded\n');
    writeFileSync(join(cluster.node(victim).data, 'tags'), 'disk=ssd,rack=a\n');
    // A stop moves the logs of SQLite into its files, and a kill leaves them.
    await use(1);
    keep('older');
    await endAll('SIGTERM');
    await use(2);
    await endAll('SIGTERM');
    await use(3);
    const hasJournal = () =>
      globSync('history/recent.jsonl', { cwd: cluster.node(victim).data })[0] ?? null;
    await until('a sample waits in the journal', hasJournal, { deadlineMs: 60_000 });
    await endAll('SIGKILL');
    // The process of the search index outlives its agent until it has closed the file.
    const isClosed = () =>
      cluster.nodes.every(({ data }) => globSync('search/*-{wal,shm}', { cwd: data }).length === 0);
    await until('the search indexes are closed', () => isClosed() || null, { deadlineMs: 60_000 });
    keep('intact');
  }

  await prepare().catch(async (thrown: unknown) => {
    await cluster.stop();
    throw thrown;
  });

  return {
    cluster,
    pins,
    /** The paths of some acknowledged rows of the index. */
    rows,
    intact: copyOf('intact', victim),
    older: copyOf('older', victim),
    endAll,
    /** Ends both agents, and puts both folders back as they were at the kill. */
    async reset(): Promise<void> {
      await endAll('SIGKILL');
      disk.mend();
      for (const { name, data, logFile } of cluster.nodes) {
        for (const path of [data, logFile])
          rmSync(path, { recursive: true, force: true, maxRetries: 10 });
        cpSync(copyOf('intact', name), data, { recursive: true });
      }
    },
  };
}

export type UsedCluster = Awaited<ReturnType<typeof createUsedCluster>>;
