/**
 * The agent starts on the data folder that a released agent left, and on a restore of its backup,
 * and gives the answers that the release gave.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, globSync, mkdirSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { DaemonCluster } from '../daemons/daemon-cluster.ts';
import { userOf } from '../daemons/engine-cluster.ts';
import { runCommand } from '../e2e/command.ts';
import { sampleOf } from '../tables.ts';
import { readJson } from './readers.ts';
import {
  createLoneMaster,
  type Exchange,
  isShareLink,
  name,
  type Recording,
  send,
} from './recorded-agent.ts';

const folders = globSync(join(import.meta.dirname, '../fixtures/formats/*/agent*'));

/** The sample restores one backup of each release, and the engines take turns. */
const releases = [...Map.groupBy(folders.toSorted(), (folder) => dirname(folder)).values()];
const restoredFolders = releases.flatMap((own, releaseAt) =>
  sampleOf(own, (_, at) => at === releaseAt % own.length),
);

/** Certificates, silences and the history expire, so the clock continues from the recording. */
function clockAt(wallMs: number): Record<string, string> {
  const [library = ''] = globSync('/usr/lib/*/faketime/libfaketimeMT.so.1');
  if (!existsSync(library)) throw new Error('install the Debian package libfaketime');
  const seconds = Math.ceil((wallMs - Date.now()) / 1000);
  const offset = seconds < 0 ? `${seconds}` : `+${seconds}`;
  return { LD_PRELOAD: library, FAKETIME: offset, FAKETIME_DONT_FAKE_MONOTONIC: '1' };
}

/** Releases did not know the size of a pin that was made by CID. The leader fills it in. */
const withoutUnknownSizes = (answer: unknown): unknown =>
  JSON.parse(JSON.stringify(answer), (key, value) =>
    value === null && (key === 'bytes' || key === 'blocks') ? undefined : value,
  );

async function expectAnswers(cluster: DaemonCluster, exchanges: readonly Exchange[]) {
  cluster.start(name);
  await cluster.leader();
  await cluster.runs(name, 'ipfs');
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

test('some agent is recorded', () => {
  expect(folders.length).toBeGreaterThan(0);
});

describe.each(folders.map((folder) => [basename(folder), basename(dirname(folder)), folder]))(
  'the %s of release %s',
  (_, __, folder) => {
    const recording = readJson(join(folder, 'answers.json')) as Recording;
    const { engine = 'kubo', endedAtMs, kuboPins, exchanges } = recording;
    const hasGateway = exchanges.some(isShareLink);
    const env = clockAt(endedAtMs);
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

    /** The recorded backups lack the IPNS keys, and a restored name says so. */
    const withoutKeyState = (exchange: Exchange): Exchange =>
      JSON.parse(JSON.stringify(exchange), (key, value) =>
        key === 'ipnsKeyMissing' ? undefined : value,
      );

    test('its data folder opens completely', async () => {
      const cluster = await createLoneMaster({ env, engine, hasGateway });
      onTestFinished(cluster.end);
      const { data } = cluster.node(name);
      mkdirSync(data, { mode: 0o700 });
      execFileSync('tar', ['-C', data, '--no-same-owner', '-xzf', join(folder, 'data.tar.gz')]);
      await expectAnswers(cluster, exchanges);
      expect(await userOf(cluster).kuboPins(name)).toEqual(expect.arrayContaining([...kuboPins]));
      const collect = async () =>
        (await runCommand(cluster.program, ['gc', '--data', data], { env })).exit;
      await expect.poll(collect, { timeout: 60_000 }).toBe(0);
      await expectSameAnswers(
        cluster,
        exchanges.filter(({ path }) => path.startsWith('/v1/content/')),
      );
    });

    if (!restoredFolders.includes(folder)) return;

    test('its backup restores completely', async () => {
      const cluster = await createLoneMaster({ env, engine, hasGateway });
      onTestFinished(cluster.end);
      const backup = join(folder, 'cluster.backup');
      const words = ['restore', backup, '--name', name, '--data', cluster.node(name).data];
      const restored = await runCommand(cluster.program, words, { env });
      expect(restored.exit, restored.err).toBe(0);
      const backedUp = exchanges.filter(({ inBackup }) => inBackup);
      await expectAnswers(cluster, backedUp.map(underNewCa).map(withoutKeyState));
    });
  },
);
