/**
 * The machines of the profile `fleet`: agents with their managed daemons, each machine in its own
 * network namespace and on its own disk. The round has a process namespace of its own, so every
 * process that is found here descends from it.
 */
import { appendFileSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '#base/assert.ts';
import { socketPathOf } from '#daemons/private-access.ts';
import { daemonsFolder } from '../../daemons/binaries.ts';
import { until } from '../../e2e/ask.ts';
import { type Ended, runCommand } from '../../e2e/command.ts';
import { fetchAsOwner } from '../../e2e/owner.ts';
import type { EndRecord } from '../acting.ts';
import { type ChaosNode, createCluster, machineMs } from '../cluster.ts';
import { contentPort, createNetwork } from '../network.ts';
import { createDaemonLogs } from './daemon-logs.ts';
import { type Engine, hasPeers } from './rules.ts';

const names = ['master-1', 'master-2', 'worker-1', 'leecher-1'];
const apiPorts = { service: 9094, follower: 9097 };
/** The mirror leaves 1 GiB free. The images are sparse. */
const diskMegabytes = 2048;
/** Longer than any fault, so that a client waits for a frozen process. */
const requestMsMax = 60_000;

/** `peer` is the machine's ipfs-cluster daemon: a service or the follower. */
export type Program = 'agent' | 'kubo' | 'peer';

export interface Answer {
  /** `refused`: nothing listened, so nothing happened. `silent`: anything may have happened. */
  readonly status: number | 'refused' | 'silent';
  readonly text: string;
}

export const isOk = ({ status }: Answer): boolean => typeof status === 'number' && status < 300;
export const isFollower = ({ name }: ChaosNode): boolean => name.startsWith('leecher');

export const peerTypeOf = (node: ChaosNode): string =>
  isFollower(node) ? 'ipfs_cluster_follow' : 'ipfs_cluster_service';

async function request(url: string, init: RequestInit): Promise<Answer> {
  try {
    const response = await fetchAsOwner(url, {
      ...init,
      signal: AbortSignal.timeout(requestMsMax),
    });
    return { status: response.status, text: await response.text() };
  } catch (thrown) {
    const { code } = ((thrown as Error).cause ?? {}) as NodeJS.ErrnoException;
    return {
      status: ['ECONNREFUSED', 'ENOENT'].includes(code ?? '') ? 'refused' : 'silent',
      text: `${code ?? thrown}`,
    };
  }
}

/** A process may end at any moment. */
function unlessGone<T>(work: () => T): T | null {
  try {
    return work();
  } catch (thrown) {
    const { code = '' } = thrown as NodeJS.ErrnoException;
    if (['ENOENT', 'ESRCH', 'EACCES'].includes(code)) return null;
    throw thrown;
  }
}

function programOf(pid: number): Program {
  const command = unlessGone(() => readFileSync(`/proc/${pid}/comm`, 'utf8')) ?? '';
  if (command.startsWith('ipfs-cluster')) return 'peer';
  return command.startsWith('ipfs') ? 'kubo' : 'agent';
}

export function signalAll(pids: readonly number[], signal: NodeJS.Signals): void {
  for (const pid of pids) unlessGone(() => process.kill(pid, signal));
}

const configOf = (engine: Engine) => ({
  workersMayLead: true,
  content: { engine, reserveBytes: 1024 * 1024, port: contentPort },
  index: { enabled: false },
  daemons: {
    coolDownMs: 5000,
    ipfs: { mode: 'managed' },
    ipfs_cluster_service: { mode: hasPeers(engine) ? 'by-role' : 'off' },
    ipfs_cluster_follow: { mode: hasPeers(engine) ? 'by-role' : 'off' },
  },
});

export type Fleet = Awaited<ReturnType<typeof createFleet>>;

/** `afterPowerCut` sees what a machine's disk has kept. */
export async function createFleet(
  dir: string,
  engine: Engine,
  afterPowerCut: (node: ChaosNode) => void,
) {
  process.env.BELLWETHER_DAEMONS_DIR ??= daemonsFolder();
  const network = await createNetwork({ nodes: names.length, through: 'router' });
  const cluster = await createCluster({
    dir,
    names,
    network,
    clocks: [],
    timing: { holdMs: 3000, voterGraceMs: 8000, repairGraceMs: 5000 },
    diskMegabytes,
    config: configOf(engine),
  });
  const { nodes } = cluster;
  const logs = createDaemonLogs(dir);
  /** A machine stands still from its power cut on, although its processes end later. */
  const powerCuts: EndRecord[] = [];
  for (const { number } of nodes) await network.expose(number, Object.values(apiPorts));
  const urlOf = ({ number }: ChaosNode, port: number) =>
    `http://${network.address(number)}:${port}`;

  /** The processes of a machine, or only those of some of its programs. */
  function pidsOf(node: ChaosNode, programs?: readonly Program[]): number[] {
    const { ino } = statSync(`/run/netns/${network.namespace(node.number)}`);
    return readdirSync('/proc')
      .map(Number)
      .filter((pid) => pid > 0 && unlessGone(() => statSync(`/proc/${pid}/ns/net`).ino) === ino)
      .filter((pid) => programs?.includes(programOf(pid)) ?? true);
  }

  /** Resolves when no process is left on these machines. */
  async function killAll(machines: readonly ChaosNode[]): Promise<void> {
    const areGone = (): true | null => {
      const pids = machines.flatMap((node) => pidsOf(node));
      signalAll(pids, 'SIGKILL');
      return (pids.length === 0 && !machines.some(cluster.running)) || null;
    };
    await until('the killed processes are gone', areGone, { deadlineMs: 30_000 });
  }

  /** Whatever these machines have not synced is lost. They stay off. */
  async function cutPower(machines: readonly ChaosNode[]): Promise<void> {
    // No process may see its disk fail, or hear that another machine has gone.
    for (const node of machines) signalAll(pidsOf(node), 'SIGSTOP');
    for (const { name } of machines) powerCuts.push({ node: name, atMs: machineMs() });
    machines.forEach(logs.keep);
    await Promise.all(machines.map(({ disk }) => disk.abort()));
    await killAll(machines);
    await Promise.all(machines.map(({ disk }) => disk.repair()));
    machines.forEach(logs.rewind);
    machines.forEach(afterPowerCut);
  }

  function say(text: string): void {
    const line = `  ${new Date().toISOString()} ${text}\n`;
    process.stderr.write(line);
    appendFileSync(join(dir, 'round.log'), line);
  }

  /** Runs a command. Its cache is in the round's folder. */
  const run = (...words: string[]): Promise<Ended> =>
    runCommand(cluster.program, words, { env: { HOME: dir, XDG_CACHE_HOME: join(dir, 'cache') } });

  return {
    dir,
    engine,
    hasPeers: hasPeers(engine),
    cluster,
    network,
    nodes,
    services: nodes.filter((node) => !isFollower(node)),
    first: present(nodes[0], 'the first master'),
    follower: present(nodes.find(isFollower), 'the follower'),
    pidsOf,
    logs,
    cutPower,
    powerCuts,
    say,
    run,
    runOn: (node: ChaosNode, ...words: string[]): Promise<Ended> =>
      run(...words, '--url', node.url, '--token', cluster.token(node)),
    agent: (node: ChaosNode, method: string, path: string, body?: Buffer | object) => {
      const isBytes = Buffer.isBuffer(body);
      const type = isBytes ? 'application/octet-stream' : 'application/json';
      return request(`${node.url}${path}`, {
        method,
        headers: {
          authorization: `Bearer ${cluster.token(node)}`,
          ...(body && { 'content-type': type }),
        },
        body: isBytes ? body : JSON.stringify(body),
      });
    },
    peer: (node: ChaosNode, method: string, path: string): Promise<Answer> => {
      const port = isFollower(node) ? apiPorts.follower : apiPorts.service;
      return request(`${urlOf(node, port)}${path}`, { method });
    },
    kubo: (node: ChaosNode, path: string, file?: Buffer): Promise<Answer> => {
      const body = new FormData();
      if (file !== undefined) body.set('file', new Blob([new Uint8Array(file)]));
      const url = `unix:${socketPathOf(join(node.data, 'daemons/ipfs'), 'rpc.sock')}/api/v0/${path}`;
      return request(url, { method: 'POST', body: file === undefined ? null : body });
    },
  };
}
