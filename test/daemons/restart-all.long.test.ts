/** `daemon restart ipfs --all` on three machines whose copies are in kubo. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { jsonOf, runCommand } from '../e2e/command.ts';
import { fetchAsOwner } from '../e2e/owner.ts';
import { daemonBinary } from './binaries.ts';
import { createDaemonCluster, type DaemonCluster } from './daemon-cluster.ts';

const names = ['master-1', 'master-2', 'worker-1'];
const folder = mkdtempSync(join(tmpdir(), 'bellwether-restart-'));
const binary = join(folder, 'ipfs');
const working = `exec '${daemonBinary('ipfs')}' "$@"`;
let cluster: DaemonCluster;

const install = (script: string): void =>
  writeFileSync(binary, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
const run = (line: string, node = 'master-1') =>
  runCommand(cluster.program, [...line.split(' '), '--data', cluster.node(node).data]);
const pids = () =>
  Promise.all(names.map(async (name) => (await cluster.daemon(name, 'ipfs'))?.pid));

/** Runs a round, and returns how it ended and whose kubo is no longer the same process. */
async function round(flags: string, node?: string) {
  const before = await pids();
  const ended = await run(`daemon restart kubo --all ${flags}`, node);
  const after = await pids();
  return { ...ended, touched: names.filter((_, i) => before[i] !== after[i]) };
}

beforeAll(async () => {
  install(working);
  cluster = await createDaemonCluster({
    names,
    workersMayLead: true,
    engine: 'kubo',
    kubo: { binary },
  });
  cluster.startAll();
  await cluster.voters(3);
  for (const name of names) await cluster.runs(name, 'ipfs');
});
afterAll(async () => {
  await cluster.end();
  rmSync(folder, { recursive: true });
});

test('nothing restarts through a worker, or while a member holds the stop reservation', async () => {
  expect(await round('--json', 'worker-1')).toMatchObject({ exit: 6, touched: [] });
  expect(await run('safe-to-stop --reserve 5m --wait 1m', 'master-2')).toMatchObject({ exit: 0 });
  const err = expect.stringContaining('master-2 holds the stop reservation');
  expect(await round('--timeout 1s')).toMatchObject({ exit: 4, err, touched: [] });
  expect(await run('safe-to-stop --release', 'master-2')).toMatchObject({ exit: 0 });
});

test('a broken program takes one kubo down however often it is tried, and a good one restarts all', async () => {
  install(`[ "$1" = daemon ] && exit 1\n${working}`);
  const failed = await round('--force');
  expect(failed).toMatchObject({ exit: 1, touched: [expect.any(String)] });
  expect(failed.err).toContain(`kubo on ${failed.touched[0]} `);
  expect(await round('--force')).toMatchObject({ exit: 1, touched: [] });
  install(working);
  const ended = await round('--force --json');
  expect(ended).toMatchObject({ exit: 0, touched: names });
  expect(jsonOf<{ restarted: string[] }>(ended).restarted[0]).toBe(failed.touched[0]);
});

test('an edited setting is pending until a round gives it to every kubo', async () => {
  const pending = async () => (await run('daemon ls --all')).out.match(/restart pending.*/g) ?? [];
  const patience = { timeout: 60_000 };
  for (const name of names) {
    const file = join(cluster.dir, `${name}.yaml`);
    const config = JSON.parse(readFileSync(file, 'utf8'));
    const { ipfs } = config.daemons;
    ipfs.settings = { ...ipfs.settings, 'Swarm.ConnMgr.HighWater': 321 };
    writeFileSync(file, JSON.stringify(config));
  }
  await expect
    .poll(pending, patience)
    .toEqual(names.map(() => expect.stringContaining('changed: settings')));
  expect(await round('--force')).toMatchObject({ exit: 0, touched: names });
  for (const name of names) {
    const url = (await cluster.daemon(name, 'ipfs'))?.url;
    const answer = await fetchAsOwner(`${url}/api/v0/config?arg=Swarm.ConnMgr.HighWater`, {
      method: 'POST',
    });
    expect(await answer.json()).toMatchObject({ Value: 321 });
  }
  await expect.poll(pending, patience).toEqual([]);
});

test("a round ends at the first machine whose edited configuration can't be used", async () => {
  const files = names.map((name) => join(cluster.dir, `${name}.yaml`));
  const texts = new Map(files.map((file) => [file, readFileSync(file, 'utf8')]));
  for (const [file, text] of texts) writeFileSync(file, text.replace('"managed"', '"mannaged"'));
  const ended = await round('--force');
  for (const [file, text] of texts) writeFileSync(file, text);
  expect(ended).toMatchObject({ exit: 1, err: expect.stringContaining('with its old options') });
  expect(ended.touched).toHaveLength(1);
});

test('a stopped kubo stays stopped, and a member that is down fails the round', async () => {
  await run('daemon stop ipfs --node master-2');
  await cluster.signal('worker-1', 'SIGTERM');
  await cluster.leader();
  const err = expect.stringContaining('worker-1 could not be asked');
  expect(await round('--force')).toMatchObject({ exit: 1, err, touched: ['master-1'] });
  expect((await run('daemon ls --all')).out).toMatch(/\nworker-1 .* worker-1 is down\n/);
});
