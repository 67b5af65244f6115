/** An existing two-peer ipfs-cluster and an existing kubo repo are unharmed by their adoption. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { createDaemonContext } from '#daemons/daemon-context.ts';
import { createKubo } from '#daemons/kubo/kubo.ts';
import type { DaemonOptions } from '#daemons/options.ts';
import { createCluster, freePorts, until } from '../e2e/cluster.ts';
import { fetchAsOwner } from '../e2e/owner.ts';
import { addFile } from './add-file.ts';
import { daemonBinary } from './binaries.ts';
import { createDaemonCluster, type DaemonCluster } from './daemon-cluster.ts';
import { type ForeignDaemon, startKubo, startService } from './foreign-daemons.ts';

const name = 'master-1';
const program = join(import.meta.dirname, '../../src/cli/main.ts');
const home = mkdtempSync(join(tmpdir(), 'bellwether-adoption-'));
const daemons: ForeignDaemon[] = [];
let agents: DaemonCluster | null = null;

afterAll(async () => {
  await agents?.end();
  await Promise.all(daemons.map((daemon) => daemon.end()));
  rmSync(home, { recursive: true, force: true });
});

async function kept(starting: Promise<ForeignDaemon>): Promise<ForeignDaemon> {
  const daemon = await starting;
  daemons.push(daemon);
  return daemon;
}

const lines = async (url: string): Promise<Record<string, string>[]> =>
  (await (await fetchAsOwner(url)).text())
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => JSON.parse(line));

const becomes = (what: string, read: () => Promise<string[]>, wanted: readonly string[]) =>
  until(what, async () => (await read()).sort().join() === [...wanted].sort().join() || null, {
    deadlineMs: 60_000,
    everyMs: 200,
    seen: read,
  });

test('two peers are still one cluster with the same pins after doctor --adopt', async () => {
  const folder = join(home, '.ipfs-cluster');
  const kubo = await kept(startKubo(join(home, '.ipfs')));
  const otherKubo = await kept(startKubo(join(home, 'other-kubo')));
  const secret = 'ab'.repeat(32);
  const other = await kept(
    startService({ folder: join(home, 'other'), kubo: otherKubo.url, secret }),
  );
  const peer = `/ip4/127.0.0.1/tcp/${other.swarm}/p2p/${other.peerId}`;
  const start = () => kept(startService({ folder, kubo: kubo.url, secret, peer }));
  let own = await start();
  const pins: string[] = [];
  async function pinAndCompare(text: string): Promise<void> {
    const peers = async () => (await lines(`${other.url}/peers`)).map(({ id = '' }) => id);
    await becomes('both peers are in the cluster', peers, [own.peerId, other.peerId]);
    const body = new FormData();
    body.append('file', new Blob([text]));
    const added = await fetchAsOwner(`${other.url}/add?local=true`, { method: 'POST', body });
    pins.push(JSON.parse((await added.text()).split('\n')[0] ?? '').cid);
    for (const { url } of [own, other]) {
      const pinset = async () => (await lines(`${url}/allocations`)).map(({ cid = '' }) => cid);
      await becomes(`${url} has the pins`, pinset, pins);
    }
  }
  await pinAndCompare('before');
  const files = [join(folder, 'service.json'), join(home, '.ipfs', 'config')];
  const before = files.map((file) => readFileSync(file, 'utf8'));

  // An idle folder is the case in which `managed` would be tempting.
  await own.end();
  const told = execFileSync(process.execPath, [program, 'doctor', '--adopt'], {
    env: { HOME: home },
    encoding: 'utf8',
  });
  expect(told).toContain(`nothing runs ${folder}; start it as before`);
  // Other daemons of this machine are not this test's.
  const { ipfs, ipfs_cluster_service } = parse(told.slice(told.indexOf('\ndaemons:'))).daemons;
  const proposed = { ipfs, ipfs_cluster_service, ipfs_cluster_follow: { mode: 'off' } };
  expect([ipfs, ipfs_cluster_service]).toEqual([
    { mode: 'external', url: kubo.url },
    { mode: 'external', url: own.url },
  ]);
  own = await start();
  const cluster = await createDaemonCluster({
    names: [name],
    workersMayLead: false,
    daemonsOf: () => proposed,
  });
  agents = cluster;
  cluster.startAll();
  await addFile(cluster, await cluster.leader(), 'ours', { min: 1, max: 1 });
  await pinAndCompare('after');
  const facts = await until(
    'the agent sees both peers and both pins',
    async () => {
      const seen = (await cluster.daemon(name, 'ipfs_cluster_service'))?.finding?.facts;
      return seen?.peer_count === 2 && seen.pins_count === 2 ? seen : null;
    },
    { deadlineMs: 30_000, seen: () => cluster.daemons(name) },
  );
  expect(facts).toMatchObject({ peer_id: own.peerId, cluster_name: null });
  expect(files.map((file) => readFileSync(file, 'utf8'))).toEqual(before);
});

test("a user's repo changes only for a network setting, once, and gets its values back", async () => {
  const folder = join(home, 'repo');
  const binary = daemonBinary('ipfs');
  execFileSync(binary, ['init'], { env: { IPFS_PATH: folder, HOME: home }, stdio: 'ignore' });
  const [rpc = 0, gateway = 0, swarm = 0] = await freePorts(3);
  const config = () =>
    JSON.parse(readFileSync(join(folder, 'config'), 'utf8'), (_, value) => value ?? undefined);
  const copies = () => readdirSync(folder).filter((file) => file.includes('before-bellwether'));
  const prepare = (options: DaemonOptions) =>
    createKubo({ role: 'worker', networkKey: async () => null }).prepare(
      createDaemonContext({
        options: { folder, ...options },
        runFolder: join(home, 'data', 'daemons', 'ipfs'),
        binary,
        ports: { rpc, gateway, swarm },
        endpointOf: () => null,
        peerIdOf: () => null,
      }),
      AbortSignal.timeout(60_000),
    );
  const original = config();
  await prepare({});
  expect(copies()).toEqual([]);
  await prepare({ network: 'local' });
  expect(config().DNS.Resolvers).toEqual({});
  await prepare({ network: 'local' });
  expect(copies()).toHaveLength(1);
  await prepare({ network: 'public' });
  expect(config()).toEqual(original);
});

test('peers are matched with the nodes on their kubos, also if those run offline', async () => {
  const names = ['master-1', 'worker-1'];
  const kubos = await Promise.all(
    names.map((each) => kept(startKubo(join(home, each), { flags: ['--offline'] }))),
  );
  const cluster = await createCluster({
    names,
    configOf: (each) => {
      const ipfs = { mode: 'external', url: kubos[names.indexOf(each)]?.url };
      return { content: { engine: 'kubo' }, daemons: { ipfs }, index: { enabled: false } };
    },
  });
  onTestFinished(cluster.stop);
  cluster.startAll();
  await cluster.leader();
  const peers = kubos.map(({ peerId }, i) => ({
    id: `${i}`,
    name: '',
    kubo: peerId,
    addresses: [],
  }));
  async function matched(): Promise<unknown> {
    const answer = await fetch(`${cluster.node(name).url}/v1/adoption/peers`, {
      method: 'POST',
      headers: {
        authorization: `Bearer ${cluster.token(name)}`,
        'content-type': 'application/json',
      },
      body: JSON.stringify({ peers, dryRun: true }),
    });
    return answer.json();
  }
  await expect
    .poll(matched, { timeout: 60_000, interval: 200 })
    .toMatchObject({ peers: names.map((each) => ({ node: { name: each } })) });
});
