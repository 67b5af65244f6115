/**
 * One worker misses the last write to several buckets, and returns when the other two are dead. So
 * it has the only surviving state of each. The tests run in order, and the stores are the judge.
 */
import { beforeAll, expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import { master, newcomer, useBucketCluster } from './bucket-cluster.ts';
import { runCommand } from './command.ts';
import { eventually } from './name-cluster.ts';
import { command } from './operator.ts';

const { cluster, ask, s3, must, put, startAll, holdersOf, rootOf, makeBucket } =
  await useBucketCluster();

const survivor = 'worker-1';
const others = ['worker-2', 'worker-3'];
const withHistory = ['plain', 'chosen', 'moved'];
/** Their states may be copied to any node. Those of the others must stay on the three workers. */
const unruled = ['quiet', 'left', 'rescued'];
/** For this long after an edit, a stop judges a name as a busy one. */
const busyMs = 60_000;
const lastStates = new Map<string, string>();

const lastOf = (bucket: string): string => present(lastStates.get(bucket), 'a last state');
const objectOf = (bucket: string): string => `an object of ${bucket}`;
const oneLine = (text: string): string => text.replaceAll(/\s+/g, ' ');

async function historyOf(bucket: string): Promise<{ cid: string; version: number }[]> {
  return (await ask(master, `GET /v1/names/${bucket}/history`)).json.versions as never;
}

/** Waits until the history lists the bucket's last state as stranded, and returns its number. */
async function strandedVersionOf(bucket: string): Promise<number> {
  let version: number | undefined;
  await eventually(`the state of ${bucket} is pinned`, async () => {
    const { json, text } = await ask(master, `GET /v1/names/${bucket}/history`);
    const { stranded = [] } = json as { stranded?: { cid: string; version: number }[] };
    version = stranded.find(({ cid }) => cid === lastOf(bucket))?.version;
    return version === undefined ? text : null;
  });
  return present(version, 'a version');
}

const untilHeldBy = (bucket: string, nodes: readonly string[]): Promise<void> =>
  eventually(`the state of ${bucket} is on [${nodes}]`, async () => {
    await collect();
    const holders = holdersOf(lastOf(bucket)).filter((node) => !others.includes(node));
    return `${holders}` === `${nodes}` ? null : holders;
  });

/** Has the nodes judge their states, and delete the blocks of those that they give up. */
async function collect(): Promise<void> {
  for (let count = 0; count < 2; count++) {
    const { nodes } = JSON.parse((await command(cluster, survivor, 'gc')).out);
    expect(nodes).toContainEqual(expect.objectContaining({ node: survivor, ok: true }));
  }
}

async function expectIntact(bucket: string): Promise<void> {
  await collect();
  expect(holdersOf(lastOf(bucket))).toContain(survivor);
  const { text } = await ask(master, `GET /v1/content/${lastOf(bucket)}/object`);
  expect(text).toBe(objectOf(bucket));
}

const untilStatusHas = (wanted: string): Promise<void> =>
  eventually(`the status has ${wanted}`, async () => {
    const { text } = await ask(master, 'GET /status');
    return text.includes(wanted) ? null : text;
  });

async function fill(bucket: string): Promise<void> {
  await makeBucket(bucket, 2, 3);
  if (unruled.includes(bucket)) {
    await must(master, 'pin', 'add', `@${bucket}`, '--anywhere');
    await must(master, 'pin', 'rm', `@${bucket}`);
  }
  if (withHistory.includes(bucket))
    for (const text of ['first', 'second']) await put(`${bucket}/overwritten`, text);
  await put(`${bucket}/object`, objectOf(bucket));
  lastStates.set(bucket, await rootOf(bucket));
  await eventually(`${bucket} has three copies`, async () => {
    const { json, text } = await ask(master, `GET /v1/pins/@${bucket}`);
    return json.verified === 3 ? null : text;
  });
}

beforeAll(async () => {
  const missed = ['ruled', ...unruled, ...withHistory];
  await Promise.all([...missed, 'reborn'].map(fill));
  await cluster.signal(survivor, 'SIGTERM');
  for (const bucket of missed) await put(`${bucket}/missed`, 'a later object');
  await must(master, 'name', 'rm', 'reborn');
  await makeBucket('reborn', 2, 2, others);
  await must(master, 'name', 'set', 'reborn', '--public');
  await Promise.all(others.map((node) => cluster.signal(node, 'SIGKILL')));
  cluster.start(survivor);
  await eventually('the cluster has a quorum again', async () => {
    const { ok, text } = await ask(master, 'GET /v1/names/plain?consistency=linearizable');
    return ok ? null : text;
  });
});

test('a rollback right after the return reaches the surviving state', async () => {
  await eventually('the rollback is made', async () => {
    const { exit, err } = await command(cluster, master, 'name', 'rollback', 'plain');
    return exit === 0 ? null : err;
  });
  expect((await s3('GET /plain/object')).text).toBe(objectOf('plain'));
  expect(await rootOf('plain')).toBe(lastOf('plain'));
});

test('the surviving state outlasts a rollback to an earlier version, and can be taken back', async () => {
  const earlier = present((await historyOf('chosen'))[1], 'an earlier version');
  await must(master, 'name', 'rollback', 'chosen', '--to', `${earlier.version}`);
  await expectIntact('chosen');
  const version = await strandedVersionOf('chosen');
  await untilStatusHas(`has ${lastOf('chosen')}, which is all that is left`);
  expect((await command(cluster, master, 'cat', `@chosen:${version}/object`)).out).toBe(
    objectOf('chosen'),
  );
  const diff = `GET /v1/names/chosen/diff?to=${version}`;
  expect((await ask(master, diff)).text).toContain('is a stranded state');
  const { changes } = (await ask(master, `${diff}&from=${earlier.version}`)).json;
  expect(changes).toContainEqual({ change: 'added', path: 'object' });
  await must(master, 'name', 'rollback', 'chosen', '--to', `${version}`);
  expect((await s3('GET /chosen/object')).text).toBe(objectOf('chosen'));
});

test('the surviving state outlasts a move and the release of old versions, until it is discarded', async () => {
  const [lost, earlier] = await historyOf('moved');
  await must(master, 'name', 'set', 'moved', present(earlier, 'a version').cid, '--keep', '1');
  await must(master, 'pin', 'add', '@moved', '--min', '1', '--max', '1');
  await eventually('the earlier version is released', async () => {
    const kept = await historyOf('moved');
    return kept.some(({ version }) => version === earlier?.version) ? kept : null;
  });
  await expectIntact('moved');
  expect(await historyOf('moved')).toContainEqual(lost);

  await strandedVersionOf('moved');
  await must(master, 'pin', 'rm', lastOf('moved'));
  await untilHeldBy('moved', []);
});

test('the state of a removed bucket is deleted, and no rollback brings it into a new one', async () => {
  await untilStatusHas(`"cid":"${lastOf('quiet')}"`);
  expect((await ask(master, 'GET /status')).text).not.toContain(lastOf('reborn'));
  await command(cluster, master, 'name', 'rollback', 'reborn');
  expect((await historyOf('reborn')).map(({ cid }) => cid)).not.toContain(lastOf('reborn'));
  await collect();
  expect(holdersOf(lastOf('reborn'))).not.toContain(survivor);
});

test('the node with the only surviving state is not drained, and may neither stop nor leave', async () => {
  const adding = `POST /v1/content?name=file&min=1&max=1&on=${master}`;
  const { cid } = (await ask(master, adding, Buffer.from('other content'))).json;
  await must(master, 'name', 'set', 'left', present(cid, 'a CID'));
  await must(master, 'pin', 'add', '@left', '--min', '1', '--max', '1', '--on', master);
  await must(master, 'pin', 'rm', '@moved');
  for (const bucket of [...withHistory, 'reborn'])
    await must(master, 'name', 'rm', bucket, '--delete-key');
  const editedMs = Date.parse(`${(await ask(master, 'GET /v1/names/ruled')).json.updatedAt}`);
  await eventually('the bucket is no longer busy', () => Date.now() < editedMs + busyMs || null);

  const asked = [['drain', survivor, '--wait', '5s'], ['safe-to-stop'], ['leave']];
  for (const words of asked) {
    const { exit, out, err } = await command(cluster, survivor, ...words);
    const text = oneLine(out + err);
    expect(exit, text).not.toBe(0);
    expect(text).toContain(`@ruled, ${lastOf('ruled')}`);
  }
  for (const bucket of ['ruled', ...unruled]) await expectIntact(bucket);
});

test('a stranded state goes with its name', async () => {
  await must(master, 'name', 'rm', 'ruled', '--delete-key');
  await untilHeldBy('ruled', []);
});

test('the stranded states are copied, their node is drained, and a rollback reaches one', async () => {
  for (const bucket of unruled) await untilHeldBy(bucket, [master, survivor]);
  cluster.start(newcomer);
  await must(survivor, 'drain', survivor, '--wait', '60s');
  for (const bucket of unruled)
    expect(holdersOf(lastOf(bucket))).toEqual(expect.arrayContaining([master, newcomer]));

  const version = await strandedVersionOf('rescued');
  const asking = ['name', 'history', 'rescued', '--data', cluster.node(master).data];
  const history = await runCommand(cluster.program, asking);
  expect(oneLine(history.out)).toMatch(
    new RegExp(`unacknowledged.* ${version} ${lastOf('rescued')}`),
  );
  await must(master, 'name', 'rollback', 'rescued', '--to', `${version}`);
  await put('rescued/later', 'an object after the rollback');
  expect((await s3('GET /rescued/object')).text).toBe(objectOf('rescued'));
  await must(master, 'undrain', survivor);
});

test('the last states go once the holders of the later ones are back', async () => {
  await startAll();
  for (const bucket of ['quiet', 'left']) await untilHeldBy(bucket, []);
  expect((await s3('GET /quiet/missed')).text).toBe('a later object');
  const [, left] = await historyOf('left');
  expect((await ask(master, `GET /v1/content/${left?.cid}/object`)).text).toBe(objectOf('left'));
});
