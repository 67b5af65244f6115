/** Five voters with an S3 port on the master, for the tests of one file. */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, onTestFinished } from 'vitest';
import { present } from '#base/assert.ts';
import { createCluster, freePorts } from './cluster.ts';
import { eventually } from './name-cluster.ts';
import { command } from './operator.ts';
import { send } from './requests.ts';
import { type S3Key, sendS3 } from './s3-requests.ts';
import { blocksOf, storedBlocks } from './stored-blocks.ts';

export const master = 'master-1';
export const workers = ['worker-1', 'worker-2', 'worker-3'];
/** It joins only if a test starts it. */
export const newcomer = 'worker-4';
const founders = [master, 'witness-1', ...workers];

export async function useBucketCluster(zoneOf = (_node: string) => 'default') {
  const [s3Port] = await freePorts(1);
  const cluster = await createCluster({
    names: [...founders, newcomer],
    zoneOf,
    logLevel: 'info',
    configOf: (node) => ({
      index: { enabled: false },
      replication: { rebalance: false },
      ...(node === master && { s3: { port: s3Port } }),
    }),
  });
  let key: S3Key;

  const ask = (node: string, request: string, body?: object) =>
    send({ url: cluster.node(node).url, token: cluster.token(node) }, request, body && { body });
  const s3 = (request: string, body?: Uint8Array | string) =>
    sendS3({ url: `http://127.0.0.1:${s3Port}`, key }, request, { body });
  const storeOf = (node: string) => storedBlocks(cluster.node(node).data);
  const holdersOf = (cid: string): string[] =>
    [master, ...workers, newcomer].filter((node) => blocksOf(cid, [storeOf(node)]) !== null);

  async function must(node: string, ...words: string[]): Promise<void> {
    const { exit, err, out } = await command(cluster, node, ...words);
    expect(exit, err + out).toBe(0);
  }

  async function startAll(): Promise<void> {
    for (const node of founders) if (!cluster.node(node).running()) cluster.start(node);
    await cluster.voters(5);
    await cluster.leads(master);
  }

  beforeAll(async () => {
    await startAll();
    key = (await ask(master, 'POST /v1/api-tokens', { scope: 'write', s3: true })).json as never;
  });
  afterAll(cluster.stop);

  const rootOf = async (bucket: string): Promise<string> =>
    present((await ask(master, `GET /v1/names/${bucket}`)).json.cid, 'a CID');

  /** The workers that the catalog names for the current state. */
  async function allocatedOf(bucket: string): Promise<string[]> {
    const { allocations } = (await ask(master, `GET /v1/pins/@${bucket}`)).json;
    const { members } = present(await cluster.status(master), 'a status');
    return members.flatMap(({ name, peerId }) => (`${allocations}`.includes(peerId) ? name : []));
  }

  async function put(path: string, body: Uint8Array | string): Promise<void> {
    const { status, text } = await s3(`PUT /${path}`, body);
    expect(status, text).toBe(200);
  }

  /** Makes a bucket on these workers, without an earlier version. Returns its holders. */
  async function makeBucket(bucket: string, min: number, max: number, on = workers) {
    await put(bucket, '');
    const rule = on.flatMap((node) => ['--on', node]);
    await must(master, 'name', 'set', bucket, '--min', `${min}`, '--max', `${max}`, ...rule);
    let holders: string[] = [];
    await eventually(`${bucket} has ${max} holders`, async () => {
      await put(`${bucket}/${randomBytes(8).toString('hex')}`, randomBytes(100));
      holders = await allocatedOf(bucket);
      return holders.length === max && holders.every((one) => on.includes(one)) ? null : holders;
    });
    return holders;
  }

  /** Clients put new objects, each with its path as its text. */
  function keepBusy(bucket: string, { clients = 3, pauseMs = 0 } = {}) {
    const acknowledged: string[] = [];
    const failures: string[] = [];
    let isOver = false;
    async function write(): Promise<void> {
      while (!isOver) {
        const path = `/${bucket}/${randomBytes(8).toString('hex')}`;
        const { ok, text } = await s3(`PUT ${path}`, path);
        if (ok) acknowledged.push(path);
        else failures.push(text);
        await sleep(pauseMs);
      }
    }
    const writing = Promise.all(Array.from({ length: clients }, write));
    async function stop(): Promise<void> {
      isOver = true;
      await writing;
    }
    onTestFinished(stop);
    function goOn(): Promise<void> {
      const wanted = acknowledged.length + 20;
      return eventually('puts succeed', () => (acknowledged.length < wanted ? failures : null));
    }
    return { acknowledged, failures, goOn, stop };
  }

  return {
    cluster,
    ask,
    s3,
    must,
    put,
    startAll,
    storeOf,
    holdersOf,
    rootOf,
    allocatedOf,
    makeBucket,
    keepBusy,
  };
}
