/**
 * What a renewal deletes, under real agents. A stand-in takes the place of Lotus, which the gate has
 * no time to build. The master watches another stand-in, and is the donor.
 */
import { globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { followingMethods, rpcToken, startRpcServer } from '../unit/daemons/lotus/rpc-server.ts';
import { chainOf, serveExports } from '../unit/fleet/filecoin/snapshots.ts';
import { createDaemonCluster } from './daemon-cluster.ts';
import { nodeBinary } from './program.ts';

const master = 'master-1';
const target = 'worker-1';
const old = '000001.sst';
const imported = '000002.sst';
const patiently = { timeout: 60_000, interval: 100 };
const { car } = chainOf('main');
const donor = await startRpcServer(followingMethods());
const cluster = await createDaemonCluster([master, target], {});
const repo = join(cluster.dir, 'repo');
let exported = car;

const renew = (...more: string[]) =>
  execa(nodeBinary(), [cluster.program, 'daemon', 'renew', 'lotus', ...more], {
    env: { BELLWETHER_DATA: cluster.node(master).data },
    reject: false,
  });
const order = () => cluster.act(target, 'POST', 'lotus/renew', { confirm: true });
const renewal = async () => (await cluster.view(target, 'lotus'))?.renewal;
const blocks = (): string[] =>
  globSync('**', { cwd: join(repo, 'datastore/chain') }).filter((name) => name !== '.');

beforeAll(async () => {
  serveExports(donor.server, () => [exported]);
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
  }))
    writeFileSync(join(cluster.dir, `${name}.yaml`), JSON.stringify({ daemons: { lotus } }));
  cluster.startAll();
  await cluster.leads(master);
  const refusal = async () => (await cluster.act(target, 'POST', 'lotus/renew')).body.code;
  await vi.waitUntil(async () => (await refusal()) === 'needs-confirmation', patiently);
});
afterAll(() => cluster.stop().then(donor.close));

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
  ['of another network', chainOf('other').car],
] as const)('a snapshot that is %s changes nothing', async ([cause, bytes]) => {
  exported = bytes;
  const result = await renew('--node', target, '--yes', '--discard-old');
  expect(result).toMatchObject({ exitCode: 1, stderr: expect.stringContaining(cause) });
  expect(blocks()).toEqual([old]);
});

test('the old store outlasts a stop during the import, and goes once the new one syncs', async () => {
  exported = car;
  writeFileSync(join(repo, 'hold'), '');
  await order();
  await expect.poll(blocks, patiently).toContain(imported);
  await cluster.act(target, 'POST', 'lotus/stop');
  await expect.poll(renewal, patiently).toMatchObject({ step: 'failed' });
  await cluster.act(target, 'POST', 'lotus/start');
  expect(blocks()).toEqual([old]);

  await order();
  await expect.poll(blocks, patiently).toContain(imported);
  await cluster.signal(target, 'SIGKILL');
  expect(blocks()).toContain(`bellwether-old/${old}`);
  rmSync(join(repo, 'hold'));
  cluster.start(target);
  await expect.poll(renewal, patiently).toMatchObject({ step: 'done' });
  expect(blocks()).toEqual([imported]);
  expect(readFileSync(join(repo, 'keystore', old), 'utf8')).toBe('old');
});
