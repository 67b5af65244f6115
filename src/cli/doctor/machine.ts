/**
 * Checks what an agent needs from this machine: daemon programs, ports and free disk space. It
 * changes nothing, and gives a remedy for each problem.
 */

import { basename } from 'node:path';
import type { Daemon } from '#api/client/index.ts';
import { asAgentError, errorText } from '#base/error.ts';
import { diskSpaceOf, fileSystemTypeOf } from '#base/system/disk-space.ts';
import { interfacesFault, netlinkRemedy } from '#base/system/network-interfaces.ts';
import { runExecutable } from '#base/system/run.ts';
import { type DaemonType, daemonTypes } from '#base/wire/enums.ts';
import {
  filecoinAdvice,
  findBinary,
  installAdvice,
  programs,
  shippedFile,
} from '#daemons/binaries.ts';
import { ownerOf, type Protocol } from '#daemons/proc.ts';
import { isLaunchedByAgent } from '#daemons/process.ts';
import type { Io } from '../io.ts';
import { lostPrograms } from './services.ts';

const versionMsMax = 10_000;
const bytesLow = 2 * 1024 ** 3;

export interface Finding {
  /** `ok`: fine; `missing`: not there, which may be what is wanted; `problem`: something to do. */
  readonly state: 'ok' | 'missing' | 'problem';
  readonly what: string;
  readonly detail: string;
  /** What to do about it; null where there is nothing to do. */
  readonly remedy: string | null;
}

export const fine = (what: string, detail: string, remedy: string | null = null): Finding => ({
  state: 'ok',
  what,
  detail,
  remedy,
});

export const problem = (what: string, detail: string, remedy: string): Finding => ({
  state: 'problem',
  what,
  detail,
  remedy,
});

type UsualPort = readonly [
  port: number,
  user: DaemonType | 'agent',
  setting: string,
  protocol?: Protocol,
];

/** The default ports of the agent and the daemons. */
export const usualPorts: readonly UsualPort[] = [
  [9099, 'agent', 'httpPort'],
  [4101, 'agent', 'meshPort'],
  [4001, 'ipfs', 'daemons.ipfs.ports.swarm'],
  [4001, 'ipfs', 'daemons.ipfs.ports.swarm', 'udp'],
  [9094, 'ipfs_cluster_service', 'daemons.ipfs_cluster_service.ports.api'],
  [9096, 'ipfs_cluster_service', 'daemons.ipfs_cluster_service.ports.cluster'],
  [9097, 'ipfs_cluster_follow', 'daemons.ipfs_cluster_follow.ports.api'],
  [1234, 'lotus', 'daemons.lotus.ports.rpc'],
];

/** Ports in use, as `listeningPorts` finds them. */
export type Listening = Readonly<Record<Protocol, ReadonlySet<number>>>;

function isDivergingCluster(type: DaemonType, version: string): boolean {
  const number = /\d+\.\d+\.\d+/.exec(version)?.[0];
  if (!type.startsWith('ipfs_cluster') || number === undefined) return false;
  return number.localeCompare('1.1.2', 'en', { numeric: true }) < 0;
}

function versionFinding(type: DaemonType, what: string, path: string, version: string): Finding {
  const detail = `${path}: ${version}`;
  if (!isDivergingCluster(type, version)) return fine(what, detail);
  return problem(
    what,
    `${detail}; before 1.1.2, pinsets can diverge when a pin is removed and added again`,
    `${installAdvice('--no-path')}, then restart the daemon`,
  );
}

type DaemonInUse = Pick<Daemon, 'type' | 'state' | 'binary' | 'finding'>;

async function programFinding(
  type: DaemonType,
  env: Io['env'],
  daemons: readonly DaemonInUse[],
): Promise<Finding> {
  const what = `program ${programs[type].join(' or ')}`;
  // The agent has its own PATH and the setting `binary`. It may be remote, so its path is not run.
  const { binary, finding, state } = daemons.find((one) => one.type === type) ?? {};
  const runs = state === 'running' || state === 'starting';
  if (binary && runs)
    return versionFinding(type, what, binary, finding?.version ?? 'used by the agent');
  let path: string;
  try {
    path = findBinary(programs[type], undefined, env);
  } catch (thrown) {
    if (binary) return fine(what, `${binary}: last used by the agent`);
    const install = type === 'lotus' ? filecoinAdvice : installAdvice();
    const remedy = `${install}; nothing to do where this node shall not run it`;
    return { state: 'missing', what, detail: asAgentError(thrown).message, remedy };
  }
  try {
    const stdout = await runExecutable(path, ['--version'], { timeoutMs: versionMsMax });
    return versionFinding(type, what, path, stdout.trim().split('\n')[0] ?? '');
  } catch (thrown) {
    return problem(what, errorText(thrown), 'reinstall it, or remove it from PATH');
  }
}

async function portFinding(
  [port, user, setting, protocol = 'tcp']: UsualPort,
  listening: Listening,
): Promise<Finding> {
  const what = `port ${port}${protocol === 'udp' ? '/udp' : ''} (${user})`;
  if (!listening[protocol].has(port)) return fine(what, 'free');
  const listener = await ownerOf(port, protocol);
  // A service may run as root, whose processes this user cannot inspect.
  if (listener === null && user === 'agent') {
    const detail = 'taken by a process of another user: the agent, if it runs as a service';
    return fine(what, detail, `if no agent runs here, choose another port: ${setting}`);
  }
  if (listener === null)
    return problem(
      what,
      'taken by a process of another user',
      `find the process as root, or choose another port: ${setting}`,
    );
  const { pid, argv } = listener;
  const command = argv.join(' ').slice(0, 120);
  const name = basename(argv[0] ?? '');
  const daemon = user !== 'agent' && programs[user].includes(name);
  const detail = `taken by process ${pid}: ${command}`;
  if (user !== 'agent' && (await isLaunchedByAgent(pid)))
    return fine(what, `${detail}; an agent manages it`);
  const adopt = 'if no agent manages it: doctor --adopt proposes how to take it over';
  if (daemon) return fine(what, detail, `${adopt}, or ${setting}`);
  const isAgent = /bellwether|src\/cli\/main/.test(command);
  // The public gateway often has the port of kubo's.
  if (isAgent && (user === 'agent' || argv.includes('agent'))) return fine(what, detail);
  const managed = user === 'agent' ? '' : '; a managed daemon takes the next free one by itself';
  return problem(
    what,
    detail,
    `end it if it is not wanted, or choose another: ${setting}${managed}`,
  );
}

async function freeSpaceFinding(folder: string): Promise<Finding> {
  const { freeBytes: free, isOutOfInodes } = await diskSpaceOf(folder);
  const what = 'room on the disk';
  if (isOutOfInodes)
    return problem(what, `no inodes are free in ${folder}`, 'delete files; df -i counts them');
  const detail = `${(free / 1e9).toFixed(1)} GB free in ${folder}`;
  if (free >= bytesLow) return fine(what, detail);
  return problem(what, detail, 'free some, or set data to another disk');
}

/** Linux's magic numbers of network file systems. */
const networkFileSystems: ReadonlyMap<number, string> = new Map([
  [0x6969, 'NFS'],
  [0x517b, 'SMB'],
  [0xff534d42, 'SMB'],
  [0xfe534d42, 'SMB'],
]);

/** SQLite's write-ahead log needs shared memory, which a network file system does not give. */
export function fileSystemFindings(folder: string, type: number): Finding[] {
  const name = networkFileSystems.get(type);
  if (name === undefined) return [];
  const detail = `${folder} is on ${name}, where the databases risk damage and lock errors`;
  return [problem('file system', detail, 'set data to a folder on a local disk')];
}

const serviceFindings = (env: Io['env']): Finding[] =>
  lostPrograms(env).map(({ file, program, remedy }) =>
    problem('service', `${file} can't start, because ${program} is gone`, remedy),
  );

export async function checkMachine(options: {
  readonly env: Io['env'];
  readonly folder: string;
  readonly listening: Listening;
  /** Those of the running agent. */
  readonly daemons?: readonly DaemonInUse[];
}): Promise<Finding[]> {
  const { env, folder, listening, daemons = [] } = options;
  const node = process.versions.node;
  // The manual is located because other remedies refer to its pages.
  const manual = shippedFile('docs');
  const interfaces = interfacesFault();
  const fileSystemType = await fileSystemTypeOf(folder);
  return Promise.all([
    fine('Node', node),
    ...(manual === null ? [] : [fine('manual', manual)]),
    freeSpaceFinding(folder),
    ...fileSystemFindings(folder, fileSystemType),
    ...(interfaces === null ? [] : [problem('network interfaces', interfaces, netlinkRemedy)]),
    ...serviceFindings(env),
    ...daemonTypes.map((type) => programFinding(type, env, daemons)),
    ...usualPorts.map((port) => portFinding(port, listening)),
  ]);
}
