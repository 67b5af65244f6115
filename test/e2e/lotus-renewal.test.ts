/**
 * What a renewal deletes, under real agents. A stand-in takes the place of Lotus, which the gate has
 * no time to build. The master watches another stand-in, and is the donor.
 */
import { existsSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import type { Status } from '#api/client/index.ts';
import { runsWholeTables } from '../tables.ts';
import { followingMethods, rpcToken, startRpcServer } from '../unit/daemons/lotus/rpc-server.ts';
import { startArchive } from '../unit/fleet/filecoin/archive.ts';
import { chainOf, serveExports } from '../unit/fleet/filecoin/snapshots.ts';
import { getJson } from './cluster.ts';
import { createDaemonCluster } from './daemon-cluster.ts';
import { nodeBinary } from './program.ts';

const master = 'master-1';
const target = 'worker-1';
const second = 'worker-2';
const old = '000001.sst';
const imported = '000002.sst';
const patiently = { timeout: 60_000, interval: 100 };
/** The stand-ins' chain has a block for each second. */
const height = Math.floor(Date.now() / 1000);
const { car } = chainOf('main', height);
const donor = await startRpcServer(followingMethods());
const cluster = await createDaemonCluster([master, target, second], {});
const repo = join(cluster.dir, 'repo');
const secondRepo = join(cluster.dir, 'second-repo');
const archive = await startArchive({ head: car });
let exports = 0;

const renew = (...more: string[]) =>
  execa(nodeBinary(), [cluster.program, 'daemon', 'renew', 'lotus', ...more], {
    env: { BELLWETHER_DATA: cluster.node(master).data },
    reject: false,
  });
const renewal = async () => (await cluster.view(target, 'lotus'))?.renewal;
const blocks = (): string[] =>
  globSync('**', { cwd: join(repo, 'datastore/chain') }).filter((name) => name !== '.');

/** With epochs of a second, a busy machine sees the donor as behind for moments. */
async function beginImport(): Promise<void> {
  const order = async () =>
    (await cluster.act(target, 'POST', 'lotus/renew', { confirm: true })).body;
  await expect.poll(order, patiently).not.toHaveProperty('code');
  const progress = async () => ({ blocks: blocks(), renewal: await renewal() });
  await expect.poll(progress, patiently).toEqual({
    blocks: expect.arrayContaining([imported]),
    renewal: expect.objectContaining({ step: 'importing' }),
  });
}

beforeAll(async () => {
  serveExports(donor.server, () => {
    exports += 1;
    return [car];
  });
  for (const folder of ['keystore', 'datastore/chain']) {
    mkdirSync(join(repo, folder), { recursive: true });
    writeFileSync(join(repo, folder, old), 'old');
  }
  const binary = join(cluster.dir, 'lotus');
  const standIn = join(import.meta.dirname, '../unit/daemons/lotus/stand-in.ts');
  writeFileSync(binary, `#!/bin/sh\nexec '${nodeBinary()}' '${standIn}' "$@"\n`, { mode: 0o755 });
  const file = join(cluster.dir, 'token');
  writeFileSync(file, rpcToken);
  for (const [name, lotus] of Object.entries({
    [master]: { mode: 'external', url: donor.url, auth: { type: 'bearer', file } },
    [target]: { mode: 'managed', binary, folder: repo },
    [second]: { mode: 'managed', binary, folder: secondRepo },
  }))
    writeFileSync(join(cluster.dir, `${name}.yaml`), JSON.stringify({ daemons: { lotus } }));
  cluster.startAll();
  await cluster.leads(master);
  // The stand-in program exports nothing, so it must be no donor.
  const stop = async () =>
    (await cluster.act(second, 'POST', 'lotus/stop').catch(() => null))?.status;
  await vi.waitUntil(async () => (await stop()) === 200, patiently);
  // The target learns of that stop, and of the master's node, by gossip.
  const donors = async () =>
    (await getJson<Status>(`${cluster.node(target).url}/status`))?.members
      .filter(({ name, chain }) => name !== target && chain?.state === 'synced')
      .map(({ name }) => name);
  await vi.waitUntil(async () => (await donors())?.join() === master, patiently);
  const refusal = async () => (await cluster.act(target, 'POST', 'lotus/renew')).body.code;
  await vi.waitUntil(async () => (await refusal()) === 'needs-confirmation', patiently);
});
afterAll(() => cluster.stop().then(donor.close).then(archive.close));

test('it refuses an external daemon, a missing confirmation and a worker that relays', async () => {
  expect((await renew('--yes')).stderr).toContain('external');
  const unasked = await renew('--node', target);
  expect(unasked).toMatchObject({ exitCode: 4, stderr: expect.stringContaining('chain history') });
  expect((await cluster.act(target, 'POST', `lotus/renew?node=${master}`)).status).toBe(403);
  expect(await renewal()).toBeUndefined();
});

test("it refuses a store's folder that holds the operator's own file", async () => {
  const from = join(repo, 'datastore/chain/snapshot.car');
  writeFileSync(from, car);
  const { stderr } = await renew('--node', target, '--yes', '--from', from, '--discard-old');
  rmSync(from);
  expect(stderr).toContain('move it out');
});

test.for([
  ['cut short', car.subarray(0, -9)],
  ['of another network', chainOf('other', height).car],
  ['of another branch', chainOf('main', height, 1).car],
  ['stale', chainOf('main', height - 10_000).car],
] as const)('a snapshot that is %s changes nothing', async ([cause, head]) => {
  archive.publish({ head });
  const result = await renew('--node', target, '--yes', '--discard-old', '--from', archive.url);
  expect(result).toMatchObject({ exitCode: 1, stderr: expect.stringContaining(cause) });
  expect(blocks()).toEqual([old]);
});

test('the old store outlasts a stop during the import, and goes once the new one syncs', async () => {
  writeFileSync(join(repo, 'hold'), '');
  await beginImport();
  await cluster.act(target, 'POST', 'lotus/stop');
  await expect.poll(renewal, patiently).toMatchObject({ step: 'failed' });
  await cluster.act(target, 'POST', 'lotus/start');
  expect(blocks()).toEqual([old]);

  await beginImport();
  await cluster.signal(target, 'SIGKILL');
  expect(blocks()).toContain(`bellwether-old/${old}`);
  rmSync(join(repo, 'hold'));
  cluster.start(target);
  await expect.poll(renewal, patiently).toMatchObject({ step: 'done' });
  expect(blocks()).toEqual([imported]);
  expect(readFileSync(join(repo, 'keystore', old), 'utf8')).toBe('old');
  expect(exports).toBe(1);
});

if (runsWholeTables)
  test('a round downloads once, through a broken connection and a kill, and leaves no file', async () => {
    await cluster.act(second, 'POST', 'lotus/start');
    archive.publish({ head: car });
    archive.breaks = [50];
    archive.stallsAt = 100;
    const round = renew('--all', '--yes', '--from', archive.url);
    const stalled = async () => {
      for (const name of [target, second])
        if ((await cluster.view(name, 'lotus'))?.renewal?.bytes === 100) return name;
      return null;
    };
    const first = await vi.waitUntil(stalled, patiently);
    await cluster.signal(first, 'SIGKILL');
    archive.goOn();
    cluster.start(first);
    const { exitCode, stderr } = await round;
    expect(exitCode, stderr).toBe(0);
    expect(stderr).toMatch(
      new RegExp(`renewed from ${first}, with a warning: F3 was [\\d,]+ epochs behind`),
    );
    expect([archive.offsets, exports]).toEqual([[0, 50, 100], 1]);
    expect(existsSync(join(secondRepo, 'datastore/chain', imported))).toBe(true);
    expect(globSync(join(cluster.dir, '*repo/bellwether-snapshot*'))).toEqual([]);
  });
