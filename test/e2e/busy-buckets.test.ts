/** A bucket keeps its objects when its holders stop, return or leave. The stores are the judge. */
import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { present } from '../../src/base/assert.ts';
import { createCluster, freePorts } from './cluster.ts';
import { cidOfFile } from './folders.ts';
import { eventually } from './name-cluster.ts';
import { command } from './operator.ts';
import { send } from './requests.ts';
import { type S3Key, sendS3 } from './s3-requests.ts';
import { blocksOf, storedBlocks } from './stored-blocks.ts';

/** The master takes the requests and holds no bucket. */
const master = 'master-1';
const workers = ['worker-1', 'worker-2', 'worker-3'];
const [s3Port] = await freePorts(1);
const cluster = await createCluster({
  names: [master, 'witness-1', ...workers],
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
  [master, ...workers].filter((node) => blocksOf(cid, [storeOf(node)]) !== null);

async function must(node: string, ...words: string[]): Promise<void> {
  const { exit, err, out } = await command(cluster, node, ...words);
  expect(exit, err + out).toBe(0);
}

async function startAll(): Promise<void> {
  cluster.startAll();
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

/** Makes a bucket on the workers, without an earlier version. Returns its holders. */
async function makeBucket(bucket: string, min: number, max: number): Promise<string[]> {
  await put(bucket, '');
  const rule = workers.flatMap((node) => ['--on', node]);
  await must(master, 'pin', 'add', `@${bucket}`, '--min', `${min}`, '--max', `${max}`, ...rule);
  // Otherwise this state would stay as a pin of its own.
  await must(master, 'pin', 'rm', `@${bucket}`);
  let holders: string[] = [];
  await eventually(`${bucket} has ${max} holders`, async () => {
    await put(`${bucket}/${randomBytes(8).toString('hex')}`, randomBytes(100));
    holders = await allocatedOf(bucket);
    return holders.length === max && !holders.includes(master) ? null : holders;
  });
  return holders;
}

/** Three clients put new objects, each with its path as its text. */
function keepBusy(bucket: string) {
  const acknowledged: string[] = [];
  const failures: string[] = [];
  let isOver = false;
  async function write(): Promise<void> {
    while (!isOver) {
      const path = `/${bucket}/${randomBytes(8).toString('hex')}`;
      const { ok, text } = await s3(`PUT ${path}`, path);
      if (ok) acknowledged.push(path);
      else failures.push(text);
    }
  }
  const writing = Promise.all([write(), write(), write()]);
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

test('a replaced holder that returns keeps its copy while the present holders are down', async () => {
  const [away = '', staying = ''] = await makeBucket('returning', 2, 2);
  const newcomer = present(
    workers.find((node) => node !== away && node !== staying),
    'a worker',
  );
  await put('returning/old', 'an old object');
  const last = await rootOf('returning');
  await cluster.signal(away, 'SIGTERM');
  await eventually(`${away} is replaced`, async () => {
    await put(`returning/${randomBytes(8).toString('hex')}`, 'a new object');
    const holders = await allocatedOf('returning');
    return holders.includes(away) ? holders : null;
  });
  await Promise.all([staying, newcomer].map((node) => cluster.signal(node, 'SIGKILL')));
  cluster.start(away);
  const collect = () => command(cluster, away, 'gc');
  await eventually('the leader knows what depends on the node', async () => {
    await collect();
    expect(holdersOf(last)).toContain(away);
    const { text } = await ask(away, 'GET /safe-to-stop');
    return text.includes('@returning') ? null : text;
  });
  await collect();
  expect(holdersOf(last)).toContain(away);
  expect((await ask(away, `GET /v1/content/${last}/old`)).text).toBe('an old object');

  await startAll();
  await eventually('the last state is deleted', async () => {
    const { out } = await collect();
    return holdersOf(last).includes(away) ? out : null;
  });
  expect(holdersOf(await rootOf('returning'))).toEqual(expect.arrayContaining([staying, newcomer]));
  await must(master, 'name', 'rm', 'returning');
});

test('a holder of a busy bucket may stop only if the others have its minimum', async () => {
  const [holder = ''] = await makeBucket('needed', 2, 2);
  const writers = keepBusy('needed');
  await writers.goOn();
  for (let count = 0; count < 80; count++) {
    const { json, text } = await ask(holder, 'GET /safe-to-stop');
    expect(json.safe, text).toBe(false);
  }
  await writers.stop();
  await must(master, 'pin', 'add', '@needed', '--min', '1', '--max', '2');
  await must(master, 'pin', 'rm', '@needed');
  const later = keepBusy('needed');
  await later.goOn();
  await must(holder, 'safe-to-stop', '--wait', '1m');
  await eventually('leave is refused for the edits to come', async () => {
    const { exit, err } = await command(cluster, holder, 'leave');
    expect(exit).toBe(4);
    return /only\s+copy\s+of\s+an\s+edit/.test(err) ? null : err;
  });
  await later.stop();
  await must(master, 'name', 'rm', 'needed');
});

test('a holder of busy buckets with one copy and with two leaves, and no object is lost', async () => {
  const [leaving = ''] = await makeBucket('one', 1, 1);
  const other = present(
    workers.find((node) => node !== leaving),
    'a worker',
  );
  await must(master, 'drain', other, '--wait', '1m');
  expect(await makeBucket('two', 2, 2)).toContain(leaving);
  await must(master, 'undrain', other);
  const buckets = ['one', 'two'];
  const large = buckets.map(() => randomBytes(30_000_000));
  for (const [at, bucket] of buckets.entries()) await put(`${bucket}/large`, large[at] ?? '');
  const writers = buckets.map(keepBusy);
  for (const { goOn } of writers) await goOn();

  await must(leaving, 'leave', '--drain');
  await eventually(`${leaving} has stopped`, () => cluster.node(leaving).running() || null);
  for (const { goOn } of writers) await goOn();
  await Promise.all(writers.map(({ stop }) => stop()));

  for (const [at, { acknowledged, failures }] of writers.entries()) {
    const bucket = present(buckets[at], 'a bucket');
    const root = await rootOf(bucket);
    const holders = holdersOf(root).filter((node) => node !== leaving && node !== master);
    expect(failures).toEqual([]);
    expect(holders.length).toBeGreaterThanOrEqual(at + 1);
    const stored = new Set(blocksOf(root, holders.map(storeOf))?.map(String));
    for (const path of acknowledged)
      expect(stored.has(await cidOfFile(Buffer.from(path))), path).toBe(true);
    expect((await s3(`GET /${bucket}/large`)).bytes.equals(present(large[at], 'bytes'))).toBe(true);
  }
});
