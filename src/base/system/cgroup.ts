/**
 * Reads the memory and CPU limits of this process's control group, and the use of them. It knows
 * cgroup v1 and v2. A limit may be set on an ancestor, as for a pod or a systemd slice.
 *
 * Node's `availableMemory()` is not enough: it counts the page cache as used, and a node that reads
 * content fills its whole limit with that.
 */
import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { totalmem } from 'node:os';
import { dirname, join, relative } from 'node:path';

export interface MemoryLimit {
  readonly bytes: number;
  /** Without the page cache, which the kernel reclaims before it kills. NaN if it is unknown. */
  usedBytes(): Promise<number>;
}

export interface CpuLimit {
  /** May be a fraction. */
  readonly cores: number;
  /** Processor time since the group was made. NaN if it is unknown. */
  usedMs(): Promise<number>;
}

function textNow(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return ''; // not Linux, or this group has no such controller
  }
}

const textOf = (path: string): Promise<string> => readFile(path, 'utf8').catch(() => '');

const fieldOf = (stat: string, name: string): number =>
  Number(new RegExp(`^${name} (\\d+)$`, 'm').exec(stat)?.[1]);

interface Groups {
  readonly isV2: boolean;
  /** The process's own folder first, then those of its visible ancestors. */
  readonly folders: readonly string[];
}

function groupsOf(controller: string, proc: string): Groups {
  const has = (list = ''): boolean => list.split(',').includes(controller);
  const memberships = [...textNow(join(proc, 'cgroup')).matchAll(/^\d+:([^:]*):(.*)$/gm)];
  const v1 = memberships.find(([, controllers]) => has(controllers));
  const own = (v1 ?? memberships.find(([, controllers]) => controllers === ''))?.[2];
  const isV2 = v1 === undefined;
  const mounts = textNow(join(proc, 'mountinfo')).matchAll(
    /^\S+ \S+ \S+ (\S+) (\S+) .* - (cgroup2?) \S+ (\S+)$/gm,
  );
  const [, root, mountPoint] =
    [...mounts].find(([, , , type, options]) => (isV2 ? type === 'cgroup2' : has(options))) ?? [];
  if (own === undefined || root === undefined || mountPoint === undefined)
    return { isV2, folders: [] };
  const folders: string[] = [];
  for (let at = relative(root, own); !/^(\.?$|\.\.)/.test(at); at = dirname(at))
    folders.push(join(mountPoint, at));
  return { isV2, folders: [...folders, mountPoint] };
}

/** The lowest limit below the machine's memory, or null. `proc` is the process's folder. */
export function memoryLimitOf(proc = '/proc/self'): MemoryLimit | null {
  const { isV2, folders } = groupsOf('memory', proc);
  const limitFile = isV2 ? 'memory.max' : 'memory.limit_in_bytes';
  const [lowest] = folders
    .map((folder) => ({ folder, bytes: Number.parseInt(textNow(join(folder, limitFile)), 10) }))
    .filter(({ bytes }) => bytes < totalmem())
    .sort((a, b) => a.bytes - b.bytes);
  if (lowest === undefined) return null;
  return {
    bytes: lowest.bytes,
    usedBytes: async () => {
      const usage = await textOf(
        join(lowest.folder, isV2 ? 'memory.current' : 'memory.usage_in_bytes'),
      );
      const stat = await textOf(join(lowest.folder, 'memory.stat'));
      const prefix = isV2 ? '' : 'total_';
      const cache = fieldOf(stat, `${prefix}active_file`) + fieldOf(stat, `${prefix}inactive_file`);
      return Number.parseInt(usage, 10) - cache;
    },
  };
}

/** NaN or negative without a quota. */
function quotaOf(folder: string, isV2: boolean): number {
  const [quota = '', period = ''] = isV2
    ? textNow(join(folder, 'cpu.max')).split(' ')
    : ['cpu.cfs_quota_us', 'cpu.cfs_period_us'].map((name) => textNow(join(folder, name)));
  return Number.parseInt(quota, 10) / Number.parseInt(period, 10);
}

/** The lowest quota, or null. */
export function cpuLimitOf(proc = '/proc/self'): CpuLimit | null {
  const { isV2, folders } = groupsOf('cpu', proc);
  const [lowest] = folders
    .map((folder, depth) => ({ folder, depth, cores: quotaOf(folder, isV2) }))
    .filter(({ cores }) => cores > 0)
    .sort((a, b) => a.cores - b.cores);
  if (lowest === undefined) return null;
  const { folder, depth, cores } = lowest;
  if (isV2)
    return {
      cores,
      usedMs: async () => fieldOf(await textOf(join(folder, 'cpu.stat')), 'usage_usec') / 1000,
    };
  // In v1 another controller counts the time.
  const usage = join(groupsOf('cpuacct', proc).folders[depth] ?? folder, 'cpuacct.usage');
  return { cores, usedMs: async () => Number.parseInt(await textOf(usage), 10) / 1e6 };
}

/**
 * The memory limit for a child process: `megabytesMax`, or this share of the container's memory if
 * that is less. The kernel would kill the whole container, and the agent with it.
 */
export function childMegabytes(
  megabytesMax: number,
  share: number,
  limit: Pick<MemoryLimit, 'bytes'> | null = memoryLimitOf(),
): number {
  if (limit === null) return megabytesMax;
  return Math.min(megabytesMax, Math.floor((limit.bytes * share) / 2 ** 20));
}
