/**
 * Agents with a private kubo and ipfs-cluster, each in a network namespace on one switch. Every
 * daemon has its usual ports, a small disk and a program file of its own. Must run in namespaces of
 * its own, with which all of it ends.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { assert, present } from '#base/assert.ts';
import type { DaemonView } from '#daemons/api.ts';
import { programs } from '#daemons/binaries.ts';
import { socketPathOf } from '#daemons/private-access.ts';
import { line } from '../../chaos/shell.ts';
import { createCluster, getJson, type Place } from '../../e2e/cluster.ts';
import { credentialsIn } from '../../e2e/owner.ts';
import { daemonBinary } from '../binaries.ts';

export const apiPorts = { ipfs: 5001, ipfs_cluster_service: 9094, ipfs_cluster_follow: 9097 };

/** One daemon of one machine. */
export interface Target {
  readonly name: string;
  readonly type: keyof typeof apiPorts;
}

export const daemonsOf = (name: string): Target[] => [
  { name, type: 'ipfs' },
  { name, type: name.startsWith('leecher') ? 'ipfs_cluster_follow' : 'ipfs_cluster_service' },
];

async function plugIn(dir: string, name: string, i: number): Promise<Place> {
  const holder = spawn('unshare', ['--net', 'sh', '-c', 'echo ready; exec sleep infinity']);
  await once(holder.stdout, 'data');
  const wrapper = ['nsenter', `--net=/proc/${holder.pid}/ns/net`, '--'];
  const host = `10.81.0.${i + 2}`;
  await line(`ip link add to-${i} type veth peer name lan netns ${holder.pid}`);
  await line(`ip link set to-${i} master lan up`);
  for (const command of [`addr add ${host}/24 dev lan`, 'link set lo up', 'link set lan up'])
    await line(`${wrapper.join(' ')} ip ${command}`);
  return { host, wrapper, httpPort: 9099, meshPort: 4101, data: join(dir, name) };
}

export type Machines = Awaited<ReturnType<typeof createMachines>>;

export async function createMachines(dir: string, names: readonly string[]) {
  await line('ip link add lan type bridge');
  await line('ip addr add 10.81.0.1/24 dev lan');
  for (const card of ['lo', 'lan']) await line(`ip link set ${card} up`);
  const places = await Promise.all(names.map((name, i) => plugIn(dir, name, i)));
  const diskOf = ({ name, type }: Target): string => join(dir, `${name}-${type}-disk`);
  const folderOf = (target: Target): string => join(diskOf(target), 'home');
  const binaryOf = ({ name, type }: Target): string => join(dir, `${name}-${type}`);
  for (const target of names.flatMap(daemonsOf)) {
    mkdirSync(diskOf(target));
    await line(`mount -t tmpfs -o size=256m small ${diskOf(target)}`);
    const real = daemonBinary(programs[target.type].join());
    writeFileSync(binaryOf(target), `#!/bin/sh\nexec '${real}' "$@"\n`, { mode: 0o755 });
  }
  const optionsOf = (target: Target) => ({
    mode: 'managed',
    binary: binaryOf(target),
    folder: folderOf(target),
  });
  const cluster = await createCluster({
    dir,
    names,
    places,
    onExit: (name, code) => assert(!code, `${name} exited with ${code}`),
    logLevel: 'info',
    timing: { holdMs: 3000, voterGraceMs: 3000 },
    // No daemon may inherit this.
    env: { CLUSTER_SECRET: 'hello' },
    configOf: (name) => ({
      content: { engine: 'ipfs-cluster', reserveBytes: 1 << 20 },
      daemons: {
        coolDownMs: 15_000,
        ...Object.fromEntries(daemonsOf(name).map((one) => [one.type, optionsOf(one)])),
      },
    }),
  });
  const entranceOf = (name: string): string[] =>
    places[names.indexOf(name)]?.wrapper?.slice(1) ?? [];
  const inside = (name: string, words: readonly string[]) =>
    execa('nsenter', [...entranceOf(name), ...words]);
  const get = <T>(name: string, path: string): Promise<T | null> =>
    getJson<T>(`${cluster.node(name).url}${path}`, { token: cluster.token(name) });
  const request = (name: string, path: string): Promise<Response> =>
    fetch(`${cluster.node(name).url}${path}`, {
      headers: { authorization: `Bearer ${cluster.token(name)}` },
    });
  /** The flags of curl for a daemon. An external kubo has its usual port. */
  function accessTo(target: Target): string[] {
    const credentials = credentialsIn(folderOf(target));
    if (target.type !== 'ipfs') return credentials === null ? [] : ['--user', credentials];
    const { daemons } = JSON.parse(readFileSync(join(dir, `${target.name}.yaml`), 'utf8'));
    const socket = socketPathOf(join(dir, target.name, 'daemons/ipfs'), 'rpc.sock');
    return daemons.ipfs.mode === 'external' ? [] : ['--unix-socket', socket];
  }

  return {
    ...cluster,
    diskOf,
    folderOf,
    binaryOf,
    optionsOf,
    entranceOf,
    inside,
    get,
    request,
    running: (): string[] => names.filter((name) => cluster.node(name).running()),
    view: async ({ name, type }: Target): Promise<DaemonView> => {
      const page = await get<{ daemons: DaemonView[] }>(name, '/v1/daemons');
      return present(
        page?.daemons.find((one) => one.type === type),
        `${type} of ${name}`,
      );
    },
    /** Asks the daemon itself. Returns null unless it answers with a success. */
    ask: ({ name, type }: Target, path: string): Promise<string | null> => {
      const [method, base] = type === 'ipfs' ? ['POST', '/api/v0'] : ['GET', ''];
      const url = `http://127.0.0.1:${apiPorts[type]}${base}/${path}`;
      const how = [...accessTo({ name, type }), '-X', method];
      return inside(name, ['curl', '-sfm3', '--noproxy', '*', ...how, url]).then(
        ({ stdout }) => stdout,
        () => null,
      );
    },
    /** Replaces the daemon's options in its agent's file. */
    configure: ({ name, type }: Target, options: object): void => {
      const file = join(dir, `${name}.yaml`);
      const config = JSON.parse(readFileSync(file, 'utf8'));
      config.daemons[type] = options;
      // The engine ipfs-cluster takes no external follower.
      if (config.daemons.ipfs_cluster_follow?.mode === 'external') config.content.engine = 'kubo';
      writeFileSync(file, JSON.stringify(config));
    },
  };
}
