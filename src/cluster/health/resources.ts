/**
 * Reads this node's resource usage on demand. Under a cgroup limit, memory and CPU are measured
 * against that limit. CPU usage is measured between two readings at least a second apart, so it is
 * null at first.
 */

import { readFile } from 'node:fs/promises';
import { availableParallelism, cpus, freemem, loadavg, totalmem } from 'node:os';
import { join } from 'node:path';
import { type CpuLimit, cpuLimitOf, memoryLimitOf } from '#base/system/cgroup.ts';
import { diskSpaceOf } from '#base/system/disk-space.ts';
import type { Resources } from '#base/wire/cluster/health-record.ts';
import { processorsIn } from '#daemons/limits.ts';
import { createGpuProbe } from './gpu.ts';

const sampleMsMin = 1000;

/** null if the part is unknown. */
const percent = (part: number): number | null =>
  Number.isFinite(part) ? Math.round(Math.min(1, Math.max(0, part)) * 1000) / 10 : null;

/** Two counters in the same unit. */
interface CpuTimes {
  readonly busy: number;
  readonly total: number;
}

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);

function portableTimes(): CpuTimes {
  const all = cpus().map(({ times }) => times);
  const total = sum(all.flatMap((times) => Object.values(times)));
  return { busy: total - sum(all.map(({ idle }) => idle)), total };
}

/**
 * The times of the processors that this process may use. `os.cpus()` leaves out iowait, which would
 * make a node that waits for its disk look busy.
 */
async function processorTimes(proc: string): Promise<CpuTimes> {
  const read = (path: string): Promise<string> => readFile(join(proc, path), 'latin1');
  const files = await Promise.all([read('stat'), read('self/status')]).catch(() => null);
  if (files === null) return portableTimes();
  const [stat, status] = files;
  const allowed = new Set(processorsIn(/^Cpus_allowed_list:\s*(\S+)$/m.exec(status)?.[1] ?? ''));
  const all = [...stat.matchAll(/^cpu(\d+) (.*)$/gm)];
  // LXC numbers a container's processors anew.
  const own = all.length > allowed.size ? all.filter(([, id]) => allowed.has(Number(id))) : all;
  // user, nice, system, idle, iowait, irq, softirq and steal. The guest times are part of user.
  const rows = own.map(([, , ticks = '']) => ticks.split(' ', 8).map(Number));
  const total = sum(rows.flat());
  return { busy: total - sum(rows.flatMap((row) => row.slice(3, 5))), total };
}

const quotaTimes = async (limit: CpuLimit, nowMs: number): Promise<CpuTimes> => ({
  busy: await limit.usedMs(),
  total: nowMs * limit.cores,
});

export function createResources(
  dataFolder: string,
  proc = '/proc',
  now = (): number => performance.now(),
): () => Promise<Resources> {
  const memoryLimit = memoryLimitOf(join(proc, 'self'));
  const quota = cpuLimitOf(join(proc, 'self'));
  const cpuLimit = quota !== null && quota.cores < cpus().length ? quota : null;
  const cpuTimes = (): Promise<CpuTimes> =>
    cpuLimit === null ? processorTimes(proc) : quotaTimes(cpuLimit, now());
  let last = { atMs: now(), times: cpuTimes() };
  let cpuPercent: number | null = null;
  const gpus = createGpuProbe();

  async function sampleCpu(): Promise<void> {
    const before = last.times;
    last = { atMs: now(), times: cpuTimes() };
    const [from, to] = await Promise.all([before, last.times]);
    cpuPercent = percent((to.busy - from.busy) / (to.total - from.total));
  }

  return async () => {
    if (now() - last.atMs >= sampleMsMin) await sampleCpu();
    const memoryBytes = memoryLimit?.bytes ?? totalmem();
    const usedBytes = (await memoryLimit?.usedBytes()) ?? totalmem() - freemem();
    const disk = await diskSpaceOf(dataFolder);
    const [one = 0, five = 0, fifteen = 0] = loadavg();
    const cores = Math.min(availableParallelism(), Math.ceil(cpuLimit?.cores ?? Infinity));
    return {
      cpuPercent,
      memoryPercent: percent(usedBytes / memoryBytes) ?? 0,
      diskPercent: percent(1 - disk.freeBytes / disk.totalBytes),
      diskFreeBytes: disk.freeBytes,
      ...(disk.isOutOfInodes && { diskOutOfInodes: true }),
      load: [one, five, fifteen],
      gpu: gpus.read(),
      capacity: { cores, memoryBytes },
    };
  };
}
