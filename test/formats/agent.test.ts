import { globSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { CID } from 'multiformats/cid';
import { describe, expect, onTestFinished, test } from 'vitest';
import { isOlder } from '#base/version-order.ts';
import { loadConfig } from '#cluster/config/config.ts';
import { isHold } from '#daemons/kubo/agent-pins.ts';
import type { DaemonCluster } from '../daemons/daemon-cluster.ts';
import { userOf } from '../daemons/engine-cluster.ts';
import { jsonOf, runCommand } from '../e2e/command.ts';
import { completionOf } from '../e2e/s3-requests.ts';
import type { Made } from '../e2e/shared/backup-target.ts';
import { sampleOf } from '../tables.ts';
import { expectFederationWorks, expectPinsOutlastService } from './federation-checks.ts';
import { openRecordedStores, readJson } from './readers.ts';
import {
  createLoneMaster,
  type Exchange,
  isShareLink,
  type LoneMaster,
  name,
  type Recording,
  send,
} from './recorded-agent.ts';
import { createBucketClient, type RecordedBuckets, type S3Read } from './recorded-buckets.ts';
import { clockAt, unpack } from './recorded-data.ts';
import { catalogCid } from './recorded-federation.ts';

const folders = globSync(join(import.meta.dirname, '../fixtures/formats/*/agent*'));

/**
 * The sample takes one data folder, one backup file and one target of each release, and the engines
 * take turns. It opens every data folder of the last release, and the small ones without buckets.
 */
const releases = [...Map.groupBy(folders.toSorted(), (folder) => dirname(folder)).values()];
const foldersOfTurn = (turn: number): string[] =>
  releases.flatMap((own, releaseAt) =>
    sampleOf(own, (_, at) => at === (releaseAt + turn) % own.length),
  );
const restoredFiles = foldersOfTurn(0);
const restoredTargets = foldersOfTurn(1);
const openedFolders = [...foldersOfTurn(2), ...(releases.at(-1) ?? [])];

/** Returns a copy of the recorded data folder, which lasts until the test ends. */
function unpackData(folder: string): string {
  const scratch = mkdtempSync(join(tmpdir(), 'bellwether-recorded-'));
  onTestFinished(() => rmSync(scratch, { recursive: true }));
  const data = join(scratch, 'data');
  unpack(join(folder, 'data.tar.gz'), data);
  return data;
}

/** A hold protects blocks that belong to no copy, and the agent replaces it whenever it likes. */
const isLasting = (pin: string): boolean => !isHold(CID.parse(pin.split(' ')[0] ?? ''));

/** Releases did not know the size of a pin that was made by CID. The leader fills it in. */
const withoutUnknownSizes = (answer: unknown): unknown =>
  JSON.parse(JSON.stringify(answer), (key, value) =>
    value === null && (key === 'bytes' || key === 'blocks') ? undefined : value,
  );

/** A restore postpones the expiry of pins, such as that of an open upload's part. */
const withoutPinExpiries = (exchange: Exchange): Exchange =>
  JSON.parse(JSON.stringify(exchange), (key, value) =>
    exchange.path === '/v1/pins' && key === 'expiresAt' && value !== null ? undefined : value,
  );

/**
 * A restored node may verify an earlier edit of a name before the latest. The leader then holds the
 * earlier one for a moment (stranded-pins.ts), which writes its pin and its count again. So their
 * entry numbers may differ. The name's history still shows that the pin belongs to the name.
 */
function withoutRewrites(exchanges: readonly Exchange[]): Exchange[] {
  const earlierEdits = exchanges
    .filter(({ path }) => /^\/v1\/names\/.*\/history$/.test(path))
    .flatMap(({ answer }) =>
      (answer as { versions: { cid: string; edited?: boolean }[] }).versions.slice(1),
    )
    .flatMap(({ cid, edited }) => (edited ? [cid] : []));
  const revive = (_key: string, row: Record<string, unknown> | null) => {
    if (earlierEdits.some((cid) => row?.given === cid)) delete row?.version;
    if (!earlierEdits.some((cid) => row?.key === `$bw/pinning/cid/${cid}`)) return row;
    const { key, value } = row as { key: string; value: Record<string, unknown> };
    delete value.pinVersion;
    return { key, value };
  };
  return JSON.parse(JSON.stringify(exchanges), revive);
}

async function expectAnswers(cluster: DaemonCluster, exchanges: readonly Exchange[]) {
  cluster.start(name);
  await cluster.leader();
  await cluster.runs(name, 'ipfs');
  await expectSameAnswers(cluster, exchanges);
}

/** A restore has suspended the tokens, the shares and what was public. */
async function expectAnswersOnceResumed(cluster: DaemonCluster, exchanges: readonly Exchange[]) {
  cluster.start(name);
  await cluster.leader();
  await cluster.runs(name, 'ipfs');
  const words = ['suspended', '--resume-all', '--data', cluster.node(name).data];
  const resumed = await runCommand(cluster.program, words);
  expect(resumed.exit, resumed.err).toBe(0);
  await expectSameAnswers(cluster, exchanges);
}

async function expectSameAnswers(cluster: DaemonCluster, exchanges: readonly Exchange[]) {
  for (const { status, answer, ...asked } of exchanges) {
    const request = { ...asked, token: asked.token || cluster.token(name) };
    await expect
      .poll(() => send(cluster, request), { message: request.path, timeout: 60_000 })
      .toMatchObject({ status, answer: withoutUnknownSizes(answer) });
  }
}

/** Release 0.5 listed objects with milliseconds, which their `Last-Modified` does not have. */
function withWholeSeconds(read: S3Read): S3Read {
  const LastModified = read.elements?.LastModified?.map((time) => time.replace(/\d+Z$/, '000Z'));
  if (LastModified === undefined || read.request.includes('uploadId')) return read;
  return { ...read, elements: { ...read.elements, LastModified } };
}

/** Reads everything with the recorded keys, completes the open upload, and writes an object. */
async function expectBucketsWork(url: string, buckets: RecordedBuckets, clockOffsetMs: number) {
  const s3 = createBucketClient(url, buckets.keys, clockOffsetMs);
  for (const read of buckets.reads)
    await expect
      .poll(() => s3.read(read.key, read.request), { timeout: 60_000 })
      .toMatchObject(withWholeSeconds(read));

  const { path, id, headers, lastPart } = buckets.openUpload;
  const parts = [Buffer.alloc(5 * 2 ** 20, 'wool'), Buffer.from(lastPart)];
  await s3.must(`PUT ${path}?uploadId=${id}&partNumber=1`, { body: parts[0] });
  await s3.must(`POST ${path}?uploadId=${id}`, { body: completionOf(parts) });
  const completed = await s3.must(`GET ${path}`);
  expect(completed.headers).toMatchObject(headers);
  expect(Buffer.concat(parts).equals(completed.bytes)).toBe(true);

  expect((await s3.send('limited', 'PUT /barn/loft/new.txt', { body: 'new' })).status).toBe(200);
  expect((await s3.send('reader', 'PUT /barn/loft/new.txt', { body: 'other' })).status).toBe(403);
  expect((await s3.must('GET /barn/loft/new.txt')).text).toBe('new');
  for (const read of buckets.reads.filter(({ sha256 }) => sha256 !== undefined))
    expect(await s3.read(read.key, read.request)).toMatchObject(read);

  if (buckets.publicObject === undefined) return;
  const { bucket, key } = buckets.publicObject;
  await s3.must(`DELETE /${bucket}?policy`);
  expect((await s3.send('anonymous', `GET /${bucket}/${key}`)).status).toBe(403);
}

/** An edit continues the recorded run of edits, and keeps the files of that run. */
async function expectEditsGoOn(cluster: DaemonCluster, exchanges: readonly Exchange[]) {
  const token = cluster.token(name);
  const text = 'Born in June.';
  const body = { changes: [{ type: 'put', path: 'lambs/d.txt', text }] };
  const edit = await send(cluster, { path: '/v1/names/herd/files', token, body });
  expect(edit.status, JSON.stringify(edit.answer)).toBe(200);
  const read = await send(cluster, { path: '/v1/content/@herd/lambs/d.txt', token });
  expect(read).toEqual({ status: 200, answer: text });
  await expectSameAnswers(
    cluster,
    exchanges.filter(({ path }) => path.startsWith('/v1/content/@herd/')),
  );
}

test('some agent is recorded', () => {
  expect(folders.length).toBeGreaterThan(0);
});

describe.each(folders.map((folder) => [basename(folder), basename(dirname(folder)), folder]))(
  'the %s of release %s',
  (_, release, folder) => {
    const recording = readJson(join(folder, 'answers.json')) as Recording;
    const { engine = 'kubo', endedAtMs, kuboPins, exchanges, buckets, target } = recording;
    const { federation } = recording;
    const hasGateway = exchanges.some(isShareLink);
    const { env, offsetMs } = clockAt(endedAtMs);
    const backedUp = withoutRewrites(
      exchanges.filter(({ inBackup }) => inBackup).map(withoutPinExpiries),
    );
    const adminToken = exchanges.find(({ path }) => path === '/v1/api-tokens')?.token;

    /** A restore makes a new CA, which has not signed the admin token. The node's own stands in. */
    function underNewCa(exchange: Exchange): Exchange {
      if (exchange.token !== adminToken) return exchange;
      const answer = JSON.parse(JSON.stringify(exchange.answer), (_key, value) =>
        value?.scope === 'admin' && value.state === 'active'
          ? { ...value, state: 'unsigned' }
          : value,
      );
      return { ...exchange, token: '', answer };
    }

    /** The recorded backup files lack the IPNS keys, and a restored name says so. */
    const withoutKeyState = (exchange: Exchange): Exchange =>
      JSON.parse(JSON.stringify(exchange), (key, value) =>
        key === 'ipnsKeyMissing' ? undefined : value,
      );

    async function createMaster(): Promise<LoneMaster> {
      const hasS3 = buckets !== undefined;
      const cluster = await createLoneMaster({ env, engine, hasGateway, hasS3 });
      onTestFinished(cluster.end);
      return cluster;
    }

    /** Unpacks the target. `run` gives a command the key, and expects it to succeed. */
    function openTarget(cluster: DaemonCluster, passphrase: string) {
      const path = join(cluster.dir, 'target');
      unpack(join(folder, 'target.tar.gz'), path);
      const keyFile = join(cluster.dir, 'target.key');
      writeFileSync(keyFile, passphrase, { mode: 0o600 });
      const flags = ['--key-file', keyFile, '--data', cluster.node(name).data, '--json'];
      const how = { env: { ...env, XDG_CACHE_HOME: join(cluster.dir, 'cache') } };
      async function run<Answer>(...words: string[]): Promise<Answer> {
        const ended = await runCommand(cluster.program, [...words, ...flags], how);
        expect(ended.exit, ended.out + ended.err).toBe(0);
        return jsonOf<Answer>(ended);
      }
      return { path, run };
    }

    if (buckets === undefined || openedFolders.includes(folder))
      test('its data folder opens completely', async () => {
        const cluster = await createMaster();
        const { data } = cluster.node(name);
        unpack(join(folder, 'data.tar.gz'), data);
        await expectAnswers(cluster, exchanges);
        expect(await userOf(cluster).kuboPins(name)).toEqual(
          expect.arrayContaining(kuboPins.filter(isLasting)),
        );
        const collect = async () =>
          (await runCommand(cluster.program, ['gc', '--data', data], { env })).exit;
        await expect.poll(collect, { timeout: 60_000 }).toBe(0);
        await expectSameAnswers(
          cluster,
          exchanges.filter(({ path }) => path.startsWith('/v1/content/')),
        );
        if (buckets === undefined || target === undefined) return;
        await expectBucketsWork(cluster.s3Url, buckets, offsetMs);
        await expectEditsGoOn(cluster, exchanges);

        const { path, run } = openTarget(cluster, target.passphrase);
        const next = await run<Made>('backup', '--to', path, '--existing');
        expect(next.complete).toBe(true);
        // The recorded packs have the blocks of more than 64 files, which must not be sent again.
        expect(next.sentBlocks).toBeLessThan(20);
        const snapshots = [next.snapshot, target.snapshot].map((id) => ({ id, isIntact: true }));
        expect(await run('backup', 'verify', '--from', path)).toMatchObject({ snapshots });
        if (federation !== undefined) await expectFederationWorks(cluster, federation);
      });

    if (restoredFiles.includes(folder))
      test('its backup restores completely', async () => {
        const cluster = await createMaster();
        const backup = join(folder, 'cluster.backup');
        const words = ['restore', backup, '--name', name, '--data', cluster.node(name).data];
        const restored = await runCommand(cluster.program, words, { env });
        expect(restored.exit, restored.err).toBe(0);
        await expectAnswersOnceResumed(cluster, backedUp.map(underNewCa).map(withoutKeyState));
        if (federation !== undefined) await expectPinsOutlastService(cluster, federation);
      });

    if (buckets === undefined || target === undefined) return;

    test('its store has leases of the edited names', () => {
      const data = unpackData(folder);
      const store = engine === 'embedded' ? 'content' : 'content/kubo';
      const db = new DatabaseSync(join(data, store, 'content.sqlite'));
      const leased = db.prepare('SELECT name FROM leases WHERE at_index > 0').all();
      db.close();
      expect(leased.map((row) => row.name)).toEqual(expect.arrayContaining(['barn', 'herd']));
    });

    if (!isOlder(release, '0.6')) {
      test("its catalog has the holders' positions of the buckets", async () => {
        const { peerId, stores } = await openRecordedStores(unpackData(folder));
        onTestFinished(() => stores.close());
        for (const bucket of ['barn', 'wool']) {
          const { value } = await stores.catalog.query('edits.base', { name: bucket });
          expect(value.pin).toMatchObject({
            allocation: { peers: [peerId] },
            positions: { stored: [peerId], head: { close: [], failingSinceMs: {} } },
          });
        }
      });

      test('its data folder gives a start without a file its engine and daemons', () => {
        const flags = { data: unpackData(folder), role: 'master' };
        expect(loadConfig({ file: null, env: {}, flags })).toMatchObject({
          content: { engine },
          daemons: { ipfs: { mode: 'managed', network: 'local' } },
        });
      });
    }

    if (federation !== undefined)
      test('its catalog has a row for each shared pin, and a tombstone for each removed one', async () => {
        const { stores } = await openRecordedStores(unpackData(folder));
        onTestFinished(() => stores.close());
        const { ours, theirs, removed } = federation;
        const cids = [...[...ours, ...theirs].map(({ cid }) => cid), ...removed].map(catalogCid);
        const rowOf = (cid: string, isOwn: boolean) => ({
          pin: { cid: catalogCid(cid) },
          row: { entries: [{ cid }], digests: { name: expect.any(String) }, isOwn },
        });
        const rowOfRemoved = release === '0.6.0' ? null : { entries: [] };
        expect((await stores.catalog.query('clusterPins.get', { cids })).value).toMatchObject([
          ...ours.map(({ cid }) => rowOf(cid, true)),
          ...theirs.map(({ cid }) => rowOf(cid, false)),
          ...removed.map(() => ({ pin: null, row: rowOfRemoved, removedAtMs: expect.any(Number) })),
        ]);
      });

    if (federation !== undefined && openedFolders.includes(folder))
      test('its data folder keeps every pin if the service has lost its datastore', async () => {
        const cluster = await createMaster();
        const { data } = cluster.node(name);
        unpack(join(folder, 'data.tar.gz'), data);
        rmSync(join(data, 'daemons/ipfs_cluster_service/home/pebble'), { recursive: true });
        await expectAnswers(cluster, exchanges);
        await expectPinsOutlastService(cluster, federation);
      });

    if (restoredTargets.includes(folder))
      test('its target verifies, and restores completely', async () => {
        const cluster = await createMaster();
        const { path, run } = openTarget(cluster, target.passphrase);
        await run('backup', 'verify', '--from', path);
        const words = ['restore', '--from', path, '--snapshot', target.snapshot, '--name', name];
        expect(await run(...words)).toMatchObject({
          ipnsKeysRestored: { included: ['site'] },
          s3KeysRestored: 'included',
          problems: [],
        });
        await expectAnswersOnceResumed(cluster, backedUp.map(underNewCa));
        if (federation !== undefined) await expectPinsOutlastService(cluster, federation);
        await expectBucketsWork(cluster.s3Url, buckets, offsetMs);
      });
  },
);
