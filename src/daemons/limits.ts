/**
 * Translates a daemon's resource limits into what this machine can enforce.
 *
 * - Memory: the kernel limits the data segment, and GOMEMLIMIT is 90 % of that limit.
 * - Files: the kernel limits open files, and kubo gets the number in IPFS_FD_MAX.
 * - Processors: `taskset` sets the affinity on Linux, and Go programs get GOMAXPROCS. A fraction of
 *   a processor cannot be enforced.
 */
import { readdirSync } from 'node:fs';
import { readStored } from '#base/system/stored-file.ts';
import { findOnPath } from './binaries.ts';
import type { DaemonOptions } from './options.ts';
import type { Cause } from './supervise/api.ts';

export interface Limits {
  readonly env: Readonly<Record<string, string>>;
  /** KiB of data the process may hold; null: no limit. */
  readonly dataKib: number | null;
  readonly files: number | null;
  /** Numbers of the processors that it is kept on; null: all. */
  readonly processors: readonly number[] | null;
  /** One message for each configured limit that may not be enforced. */
  readonly unenforced: readonly string[];
}

/** The means that this machine offers to enforce a CPU limit. */
export interface Machine {
  /** Processors that this agent may use. */
  readonly processors: readonly number[];
  /** There is a `taskset`. */
  readonly pins: boolean;
}

/** `0-3,8` as numbers. */
export function processorsIn(list: string): number[] {
  return list.split(',').flatMap((range) => {
    if (range.trim() === '') return [];
    const [from = Number.NaN, to = from] = range.trim().split('-').map(Number);
    if (!Number.isSafeInteger(from) || !Number.isSafeInteger(to)) return [];
    return Array.from({ length: to - from + 1 }, (_, i) => from + i);
  });
}

export function machineOf(env: NodeJS.ProcessEnv): Machine {
  // Only Linux has the file. Elsewhere no affinity is set.
  const status = readStored('/proc/self/status') ?? '';
  const list = /^Cpus_allowed_list:\s*(\S+)$/m.exec(status)?.[1] ?? '';
  return { processors: processorsIn(list), pins: findOnPath('taskset', env) !== null };
}

/** `spread` moves the choice, so that not all daemons share the first processor. */
function processorsFor(cpus: number, { processors, pins }: Machine, spread: number) {
  const wanted = Math.max(1, Math.ceil(cpus));
  if (!pins || processors.length === 0) return null;
  if (wanted >= processors.length) return [...processors];
  const at = (i: number): number => processors[(spread + i) % processors.length] ?? 0;
  return Array.from({ length: wanted }, (_, i) => at(i)).sort((a, b) => a - b);
}

export function limitsOf(
  limits: NonNullable<DaemonOptions['limits']>,
  machine: Machine,
  spread: number,
): Limits {
  const { memoryBytes, cpus, files } = limits;
  const env: Record<string, string> = {};
  const unenforced: string[] = [];
  let processors: number[] | null = null;
  if (memoryBytes !== undefined) env.GOMEMLIMIT = String(Math.floor(memoryBytes * 0.9));
  if (files !== undefined) env.IPFS_FD_MAX = String(files);
  if (cpus !== undefined) {
    const whole = Math.max(1, Math.ceil(cpus));
    env.GOMAXPROCS = String(whole);
    processors = processorsFor(cpus, machine, spread);
    if (processors === null)
      unenforced.push(
        `cpus ${cpus}: passed to Go programs as GOMAXPROCS ${whole}; ` +
          'without taskset not enforced by the kernel',
      );
    else if (whole !== cpus)
      unenforced.push(`cpus ${cpus}: it gets ${whole} whole; a part of one is not enforced`);
  }
  return {
    env,
    processors,
    unenforced,
    dataKib: memoryBytes === undefined ? null : Math.floor(memoryBytes / 1024),
    files: files ?? null,
  };
}

/** A process this close to its file limit counts as having reached it. */
const filesLeft = 2;

/** Returns the limit that a process has reached according to /proc, or null. */
export function limitHitBy(pid: number, files: number | null) {
  if (files === null) return null;
  let open: number;
  try {
    open = readdirSync(`/proc/${pid}/fd`).length;
  } catch (thrown) {
    // The process exited, this is not Linux, or access is denied.
    if (thrown instanceof Error && 'code' in thrown) return null;
    throw thrown;
  }
  if (open < files - filesLeft) return null;
  const cause: Cause = 'file-limit';
  return { cause, detail: `it has ${open} of ${files} files and sockets open` };
}
