/** Takes the daemons from their agents, and runs them as an operator's service manager would. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { openSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '#base/assert.ts';
import { apiPorts, daemonsOf, type Machines, type Target } from './machines.ts';

export interface Operator {
  pidOf(target: Target): number;
  /** `env` is added for this run. */
  restart(target: Target, env?: object): Promise<void>;
  /** Moves a machine's daemons, with their folders, to another one. */
  move(names: { readonly from: string; readonly to: string }): Promise<void>;
}

interface Unit {
  readonly argv: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  child?: ChildProcess;
}

const kuboApi = `/ip4/127.0.0.1/tcp/${apiPorts.ipfs}`;

function openKubo(folder: string): void {
  const file = join(folder, 'config');
  const config = JSON.parse(readFileSync(file, 'utf8'));
  config.Addresses.API = kuboApi;
  writeFileSync(file, JSON.stringify(config));
}

export async function makeExternal(machines: Machines): Promise<Operator> {
  const names = machines.running();
  const all = names.flatMap(daemonsOf);
  const units = new Map<string, Unit>();
  const unitOf = (target: Target): Unit => present(units.get(machines.binaryOf(target)), 'a unit');

  function install(target: Target, unit: Unit): void {
    units.set(machines.binaryOf(target), unit);
    machines.configure(target, {
      mode: 'external',
      url: `http://127.0.0.1:${apiPorts[target.type]}`,
    });
  }

  for (const target of all) {
    const { pid } = await machines.view(target);
    const read = (file: string) =>
      readFileSync(`/proc/${pid}/${file}`, 'utf8').split('\0').slice(0, -1);
    const env = Object.fromEntries(read('environ').map((entry) => entry.split(/=(.*)/s)));
    // These are ipfs-cluster's defaults. Its peers then miss each other only after 30 s.
    env.CLUSTER_MONITORPINGINTERVAL = '15s';
    env.CLUSTER_LISTENMULTIADDRESS &&= env.CLUSTER_LISTENMULTIADDRESS.replace(
      /[\d.]{7,}/,
      '0.0.0.0',
    );
    delete env.CLUSTER_RESTAPI_BASICAUTHCREDENTIALS;
    env.CLUSTER_IPFSHTTP_NODEMULTIADDRESS &&= kuboApi;
    env.CLUSTER_IPFSPROXY_NODEMULTIADDRESS &&= kuboApi;
    env.CLUSTER_IPFSPROXY_LISTENMULTIADDRESS &&= '/ip4/127.0.0.1/tcp/9095';
    install(target, { argv: read('cmdline'), env });
  }

  async function restart(target: Target, env: object = {}): Promise<void> {
    const unit = unitOf(target);
    if (unit.child?.kill('SIGKILL')) await once(unit.child, 'exit');
    const logFile = `${machines.binaryOf(target)}.log`;
    const log = openSync(logFile, 'a');
    unit.child = spawn('nsenter', [...machines.entranceOf(target.name), ...unit.argv], {
      env: { ...unit.env, ...env },
      stdio: ['ignore', log, log],
    });
    // The log is deleted with the folder, and no agent has the output of an external daemon.
    unit.child.once('exit', (code) => {
      if (code === null) return;
      const output = readFileSync(logFile, 'utf8').slice(-4000);
      console.error(`${target.type} of ${target.name} exited with ${code}:\n${output}`);
    });
  }

  const move: Operator['move'] = async ({ from, to }) => {
    for (const { type } of daemonsOf(from)) {
      install({ name: to, type }, unitOf({ name: from, type }));
      await restart({ name: to, type });
    }
  };

  await Promise.all(names.map((name) => machines.signal(name, 'SIGTERM')));
  for (const target of all.filter(({ type }) => type === 'ipfs')) {
    openKubo(machines.folderOf(target));
    await restart(target);
  }
  for (const name of names) machines.start(name);
  // A follower gets its configuration from its agent.
  await machines.leader();
  for (const target of all.filter(({ type }) => type !== 'ipfs')) await restart(target);
  return { restart, move, pidOf: (target) => present(unitOf(target).child?.pid, 'a pid') };
}
