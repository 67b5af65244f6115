/** Fleets of release 0.7 whose kubos are public, upgraded node by node under adds. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { execa } from 'execa';
import type { DaemonView } from '#daemons/api.ts';
import { addFile } from '../daemons/add-file.ts';
import { daemonsFolder } from '../daemons/binaries.ts';
import { ipfsIn, startKubo } from '../daemons/foreign-daemons.ts';
import { createCluster, freePorts, getJson, until } from '../e2e/cluster.ts';
import { localDaemons } from '../e2e/engine.ts';
import { programOfCommit, releasedCommits } from '../upgrade/releases.ts';

const names = ['master-1', 'master-2', 'worker-1'];
/** kubo takes it for an address of the internet. Nothing leaves this namespace. */
const host = '11.0.0.7';
const publicPeer =
  '/dnsaddr/bootstrap.libp2p.io/p2p/QmNnooDu7bfjPFoTZYxMNLWUQJyrVwtbZg5gBMjTezGAJN';

interface Fleet {
  readonly engine: string;
  readonly daemonsOf: (name: string) => object;
  readonly repoOf: (name: string) => string;
  /** The network of each kubo once its agent is upgraded. */
  readonly network: string;
  readonly incidents: readonly string[];
}

async function upgrade(dir: string, fleet: Fleet): Promise<void> {
  const released = programOfCommit(releasedCommits['0.7.0']);
  const programs = new Map(names.map((name) => [name, released]));
  const cluster = await createCluster({
    dir,
    names,
    meshHost: host,
    isLean: true,
    env: { BELLWETHER_DAEMONS_DIR: daemonsFolder() },
    programOf: (name) => programs.get(name),
    configOf: (name) => ({ content: { engine: fleet.engine }, daemons: fleet.daemonsOf(name) }),
  });
  const eventually = (what: string, holds: () => Promise<unknown> | unknown) =>
    until(what, async () => (await holds()) || null, {
      deadlineMs: 120_000,
      seen: async () => [(await cluster.status('master-1'))?.incidents, failures],
    });
  const serves = (name: string, network: string) =>
    eventually(`the daemons of ${name} run, ${network}`, async () => {
      const url = `${cluster.node(name).url}/v1/daemons`;
      const { daemons = [] } = (await getJson<{ daemons: DaemonView[] }>(url)) ?? {};
      const isUp = daemons.every(({ mode, state }) => mode === 'off' || state === 'running');
      return isUp && daemons.some(({ finding }) => finding?.facts.network === network);
    });

  const files = new Map<string, string>();
  const failures: string[] = [];
  let through: readonly string[] = names;
  let adding: Promise<unknown> = Promise.resolve();
  async function addAll(): Promise<void> {
    for (let i = 0; through.length > 0; i++) {
      adding = addFile(cluster, through[i % through.length] ?? '', `file-${i}`, { min: 2, max: 3 })
        .then((cid) => files.set(cid, `file-${i}`.repeat(1000)))
        .catch((error) => failures.push(`${error}`));
      await adding;
      await wait(500);
    }
  }
  function more(): Promise<unknown> {
    const wanted = files.size + 4;
    return eventually('adds go on', () => files.size >= wanted);
  }
  async function restart(name: string, signal: NodeJS.Signals, network: string): Promise<void> {
    await eventually('it may stop', () => getJson(`${cluster.node(name).url}/safe-to-stop`));
    through = names.filter((other) => other !== name);
    await adding;
    await cluster.signal(name, signal);
    cluster.start(name);
    await serves(name, network);
    await cluster.voters(names.length);
    through = names;
    await more();
  }

  cluster.startAll();
  await cluster.voters(names.length);
  for (const name of names) await serves(name, 'public');
  const working = addAll();
  await more();
  // A killed agent leaves its daemons to the next one, as `update` does. That one is rolled back.
  programs.delete('worker-1');
  await restart('worker-1', 'SIGKILL', fleet.network);
  programs.set('worker-1', released);
  await restart('worker-1', 'SIGKILL', fleet.network);
  for (const name of names.toReversed()) {
    programs.delete(name);
    await restart(name, 'SIGTERM', fleet.network);
  }
  through = [];
  await working;

  assert.deepEqual(failures, []);
  for (const name of names)
    for (const [cid, text] of files)
      await eventually(`the kubo of ${name} has ${cid}`, async () => {
        const read = ipfsIn(fleet.repoOf(name), 'cat', '--offline', cid);
        return (await read.catch(() => '')) === text;
      });
  await eventually(`the incidents are ${fleet.incidents}`, async () => {
    const codes = (await cluster.status('master-1'))?.incidents.map(({ code }) => code);
    return `${[...new Set(codes)]}` === `${fleet.incidents}`;
  });
}

const addAddress = () => execa('ip', ['address', 'add', `${host}/32`, 'dev', 'lo']);

async function managed(dir: string, line: object, network: string): Promise<void> {
  await addAddress();
  const ports = await freePorts(9 * names.length);
  function daemonsOf(name: string): object {
    const [rpc, gateway, proxy, ...rest] = ports.slice(9 * names.indexOf(name));
    const { ipfs, ipfs_cluster_service: service } = localDaemons(rest);
    return {
      ipfs: { ports: { ...ipfs.ports, rpc, gateway }, ...line },
      ipfs_cluster_service: { ...service, ports: { ...service.ports, proxy } },
    };
  }
  const repoOf = (name: string): string => join(dir, name, 'daemons/ipfs/home');
  await upgrade(dir, { engine: 'ipfs-cluster', daemonsOf, repoOf, network, incidents: [] });
}

export const upgradeToPrivate = (dir: string): Promise<void> => managed(dir, {}, 'private');

export const upgradeAsPublic = (dir: string): Promise<void> =>
  managed(dir, { privateNetwork: false }, 'public');

export async function upgradeOwnKubos(dir: string): Promise<void> {
  await addAddress();
  const repoOf = (name: string): string => join(dir, `${name}-kubo`);
  const urls = new Map<string, string>();
  for (const name of names) {
    const kubo = await startKubo(repoOf(name));
    await kubo.end();
    const swarm = JSON.stringify([`/ip4/0.0.0.0/tcp/${kubo.swarm}`]);
    await kubo.ipfs('config', '--json', 'Addresses.Swarm', swarm);
    await kubo.ipfs('config', 'Routing.Type', 'dht');
    // Release 0.7 tells a public kubo by this peer.
    await kubo.ipfs('bootstrap', 'add', publicPeer);
    await kubo.restart();
    urls.set(name, kubo.url);
  }
  const daemonsOf = (name: string) => ({ ipfs: { mode: 'external', url: urls.get(name) } });
  const incidents = ['kubo-public'];
  await upgrade(dir, { engine: 'kubo', daemonsOf, repoOf, network: 'public', incidents });
}
