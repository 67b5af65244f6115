/** A bucket keeps its objects when its holders stop, return or leave. The stores are the judge. */
import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import { master, useBucketCluster, workers } from './bucket-cluster.ts';
import { cidOfFile } from './folders.ts';
import { eventually } from './name-cluster.ts';
import { command } from './operator.ts';
import { blocksOf } from './stored-blocks.ts';

const bucketCluster = await useBucketCluster();
const { cluster, ask, s3, must, put, startAll, storeOf, holdersOf, rootOf } = bucketCluster;
const { allocatedOf, makeBucket, keepBusy } = bucketCluster;

test('a replaced holder that returns keeps its copy while the present holders are down', async () => {
  const [away = '', staying = ''] = await makeBucket('returning', 2, 2);
  const newcomer = present(
    workers.find((node) => node !== away && node !== staying),
    'a worker',
  );
  await put('returning/old', 'an old object');
  const last = await rootOf('returning');
  await must(master, 'config', 'set', 'timing.repairGraceMs', '5000');
  await cluster.signal(away, 'SIGTERM');
  await eventually(`${away} is replaced`, async () => {
    await put(`returning/${randomBytes(8).toString('hex')}`, 'a new object');
    const holders = await allocatedOf('returning');
    return holders.includes(away) ? holders : null;
  });
  await must(master, 'config', 'unset', 'timing.repairGraceMs');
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

test('a rollback reaches the state of a holder that has missed one write', async () => {
  const [behind = '', ...lost] = await makeBucket('missed', 2, 3);
  await put('missed/old', 'an old object');
  const last = await rootOf('missed');
  await eventually('three copies are verified', async () => {
    const { json, text } = await ask(master, 'GET /v1/pins/@missed');
    return json.verified === 3 ? null : text;
  });
  await cluster.signal(behind, 'SIGTERM');
  await put('missed/new', 'a new object');
  await Promise.all(lost.map((node) => cluster.signal(node, 'SIGKILL')));
  cluster.start(behind);
  await eventually('the status names the last state', async () => {
    const { text } = await ask(master, 'GET /status');
    return text.includes(`is ${last}, on ${behind}`) ? null : text;
  });
  await must(master, 'name', 'rollback', 'missed');
  expect(await rootOf('missed')).toBe(last);
  expect((await s3('GET /missed/old')).text).toBe('an old object');
  await startAll();
  await must(master, 'name', 'rm', 'missed');
});

test('writes that lack holders raise an incident, and fewer copies end it', async () => {
  const [staying = '', away = ''] = workers;
  await makeBucket('short', 2, 2, [staying, away]);
  await cluster.signal(away, 'SIGTERM');
  const writers = keepBusy('short', { clients: 1 });
  const incidentOf = async () =>
    (await cluster.status('witness-1'))?.incidents.find(({ code }) => code === 'writes-refused');
  await eventually('the incident is raised', async () => ((await incidentOf()) ? null : 'none'));
  expect((await incidentOf())?.text).toMatch(new RegExp(`write to @short fails.*${away}`));
  await must(master, 'name', 'set', 'short', '--min', '1');
  await writers.goOn();
  await eventually('the incident ends', async () => (await incidentOf()) ?? null);
  await writers.stop();
  await startAll();
  await must(master, 'name', 'rm', 'short');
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
  const writers = buckets.map((bucket) => keepBusy(bucket));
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
