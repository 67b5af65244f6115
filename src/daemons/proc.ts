/**
 * Reads process and socket information from Linux's /proc: a process's identity (boot id, start
 * time, command line), its group and open files, and the owner of a port. Other systems yield
 * empty results, so no daemon is adopted there and no port owner is named.
 */
import { readdir, readFile, readlink } from 'node:fs/promises';
import { systemCode } from '#base/error.ts';
import {
  bootId,
  orNull,
  pidExists,
  readProcFile,
  statFields,
} from '#base/system/process-identity.ts';

/** Distinguishes a process from all others that ever had its pid. */
export interface ProcessId {
  readonly pid: number;
  /** Start time in ticks since boot. */
  readonly started: string;
  readonly boot: string;
}

export interface ProcessInfo {
  readonly pid: number;
  readonly argv: readonly string[];
}

/** Pid and start time out of a line of /proc/PID/stat. */
export function processIdentityIn(stat: string): { pid: number; started: string } | null {
  const pid = Number.parseInt(stat, 10);
  const started = statFields(stat)[19];
  return Number.isSafeInteger(pid) && pid > 1 && started ? { pid, started } : null;
}

/** Pid and start time of a running process; null: it can't be looked up. */
export function identityOf(pid: number): { pid: number; started: string } | null {
  try {
    return processIdentityIn(readProcFile(`/proc/${pid}/stat`) ?? '');
  } catch (thrown) {
    if (isOutOfFiles(thrown)) return null;
    throw thrown;
  }
}

function argvOf(cmdline: string): string[] {
  return cmdline.split('\0').slice(0, -1);
}

export function commandLine(pid: number): readonly string[] | null {
  const text = readProcFile(`/proc/${pid}/cmdline`);
  return text === null || text === '' ? null : argvOf(text);
}

const isOutOfFiles = (thrown: unknown): boolean =>
  ['EMFILE', 'ENFILE'].includes(systemCode(thrown));

const isLiving = (fields: readonly string[]): boolean => fields[0] !== 'Z' && fields[0] !== 'X';

/** Whether this exact process still exists and is not a zombie. */
export function isAlive({ pid, started, boot }: ProcessId): boolean {
  try {
    const stat = readProcFile(`/proc/${pid}/stat`);
    if (stat === null) return false;
    const fields = statFields(stat);
    return isLiving(fields) && fields[19] === started && boot === bootId();
  } catch (thrown) {
    // Running out of file descriptors must neither throw nor make a live process look dead.
    if (isOutOfFiles(thrown)) return pidExists(pid);
    throw thrown;
  }
}

const sigterm = 1n << 14n;

/** Whether a process handles SIGTERM, ignores it or is terminated by it. */
export function atSigterm(pid: number): 'handles' | 'ignores' | 'ends' {
  const has = (text: string, sets: string): boolean =>
    [...text.matchAll(new RegExp(`^Sig(?:${sets}):\\s*(\\w+)$`, 'gm'))].some(
      ([, set]) => (BigInt(`0x${set}`) & sigterm) !== 0n,
    );
  try {
    const text = readProcFile(`/proc/${pid}/status`) ?? '';
    if (has(text, 'Ign')) return 'ignores';
    // A process that blocks the signal waits for it, as a container's init does.
    return has(text, 'Cgt|Blk') ? 'handles' : 'ends';
  } catch (thrown) {
    if (isOutOfFiles(thrown)) return 'ends';
    throw thrown;
  }
}

/** The kernel's count of OOM kills; null if unavailable. */
export function oomKills(): number | null {
  const found = /^oom_kill (\d+)$/m.exec(readProcFile('/proc/vmstat') ?? '');
  return found === null ? null : Number(found[1]);
}

const workBytes = 16 * 1024 * 1024;

/**
 * Returns a value that changes during heavy disk I/O, as when a daemon recovers a large repo or
 * imports a snapshot before it answers. Returns null if unavailable.
 */
export function diskWork(pid: number): string | null {
  try {
    const counters = (readProcFile(`/proc/${pid}/io`) ?? '').matchAll(
      /^(?:read|write)_bytes: (\d+)$/gm,
    );
    const bytes = [...counters].map(([, count]) => Number(count));
    if (bytes.length === 0) return null;
    return `disk ${Math.floor(bytes.reduce((sum, one) => sum + one, 0) / workBytes)}`;
  } catch (thrown) {
    if (isOutOfFiles(thrown)) return null;
    throw thrown;
  }
}

async function pids(): Promise<number[]> {
  const names = await readdir('/proc').catch((thrown) => orNull<string[]>(thrown) ?? []);
  return names.filter((name) => /^\d+$/.test(name)).map(Number);
}

/** Returns the live members of `leader`'s process group and session, even if it has exited. */
async function groupOf(leader: number, among: readonly number[]): Promise<number[]> {
  const members: number[] = [];
  for (const pid of among) {
    const stat = await readFile(`/proc/${pid}/stat`, 'utf8').catch(orNull<string>);
    const fields = stat === null ? [] : statFields(stat);
    const [, , group, session] = fields;
    if (group === String(leader) && session === group && isLiving(fields)) members.push(pid);
  }
  return members;
}

/**
 * Whether members of `leader`'s process group have outlived it. A live process with its pid is an
 * unrelated one with its own group. Unreaped zombies do not count.
 */
export async function outlives(leader: number): Promise<boolean> {
  if (!pidExists(-leader)) return false;
  try {
    const all = await pids();
    if (all.length === 0) return true; // no /proc: rely on the signal check
    const members = await groupOf(leader, all);
    return members.length > 0 && !members.includes(leader);
  } catch (thrown) {
    if (isOutOfFiles(thrown)) return true; // the next check decides
    throw thrown;
  }
}

/** Returns the other members of `leader`'s process group that do not ignore SIGTERM. */
export async function listenersOf(leader: number): Promise<number[]> {
  try {
    const members = await groupOf(leader, await pids());
    return members.filter((pid) => pid !== leader && atSigterm(pid) !== 'ignores');
  } catch (thrown) {
    if (isOutOfFiles(thrown)) return [];
    throw thrown;
  }
}

/** Whether a member of the process group has this file open. */
export async function isOpenInGroup(leader: number, path: string): Promise<boolean> {
  if (!pidExists(-leader)) return false;
  for (const pid of await groupOf(leader, await pids())) if (await hasOpen(pid, path)) return true;
  return false;
}

/** Every process of this machine whose command line `matches`. */
export async function findProcesses(
  matches: (argv: readonly string[]) => boolean,
): Promise<ProcessInfo[]> {
  const found: ProcessInfo[] = [];
  for (const pid of await pids()) {
    const text = await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(orNull<string>);
    if (text === null || text === '') continue;
    const argv = argvOf(text);
    if (matches(argv)) found.push({ pid, argv });
  }
  return found;
}

export type Protocol = 'tcp' | 'udp';

/** In the kernel's tables: a TCP socket that listens, a UDP socket that is bound to no one peer. */
const takenState: Readonly<Record<Protocol, string>> = { tcp: '0A', udp: '07' };

/** Parses a /proc/net table into the port, user and socket inode of each bound port. */
export function takenIn(table: string, protocol: Protocol) {
  return table.split('\n').flatMap((line) => {
    const [, local = '', , state, , , , uid, , inode = ''] = line.trim().split(/\s+/);
    const port = Number.parseInt(local.split(':')[1] ?? '', 16);
    return state === takenState[protocol] ? [{ port, uid: Number(uid), inode }] : [];
  });
}

/** Inodes of the sockets that have a port, on any address. */
async function socketsOn(port: number, protocol: Protocol): Promise<Set<string>> {
  const inodes = new Set<string>();
  for (const file of [`/proc/net/${protocol}`, `/proc/net/${protocol}6`]) {
    const text = (await readFile(file, 'utf8').catch(orNull<string>)) ?? '';
    for (const taken of takenIn(text, protocol)) if (taken.port === port) inodes.add(taken.inode);
  }
  return inodes;
}

/** Returns the process that holds a port; null if there is none or access is denied. */
export async function ownerOf(
  port: number,
  protocol: Protocol = 'tcp',
): Promise<ProcessInfo | null> {
  const inodes = await socketsOn(port, protocol);
  if (inodes.size === 0) return null;
  for (const pid of await pids()) {
    const fds = (await readdir(`/proc/${pid}/fd`).catch(orNull<string[]>)) ?? [];
    for (const fd of fds) {
      const target = await readlink(`/proc/${pid}/fd/${fd}`).catch(orNull<string>);
      const inode = /^socket:\[(\d+)\]$/.exec(target ?? '')?.[1];
      if (inode !== undefined && inodes.has(inode)) return { pid, argv: commandLine(pid) ?? [] };
    }
  }
  return null;
}

export async function hasOpen(pid: number, path: string): Promise<boolean> {
  const fds = (await readdir(`/proc/${pid}/fd`).catch(orNull<string[]>)) ?? [];
  for (const fd of fds)
    if ((await readlink(`/proc/${pid}/fd/${fd}`).catch(orNull<string>)) === path) return true;
  return false;
}

/** Returns the processes that have a file open, omitting those that cannot be inspected. */
export async function openersOf(path: string): Promise<ProcessInfo[]> {
  const found: ProcessInfo[] = [];
  for (const pid of await pids())
    if (await hasOpen(pid, path)) found.push({ pid, argv: commandLine(pid) ?? [] });
  return found;
}
