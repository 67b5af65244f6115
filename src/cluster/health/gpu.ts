/**
 * Reads the machine's GPUs from `nvidia-smi`, at most once a minute and with a timeout. If the
 * program is missing, this process never tries again.
 */
import type { Ms } from '#base/brand.ts';
import { tryRun } from '#base/system/run.ts';
import type { Gpu } from '#base/wire/cluster/health-record.ts';
import { findOnPath } from '#daemons/binaries.ts';

const askAgainMs: Ms = 60_000;
const deadlineMs: Ms = 3000;
const devicesMax = 16;
const query = [
  '--query-gpu=name,memory.total,memory.free,memory.used',
  '--format=csv,noheader,nounits',
];
const mebibyte = 1024 * 1024;

/** `NVIDIA A100, 40960, 40000, 960` per line, sizes in MiB; null if it is something else. */
export function gpusOf(text: string): Gpu | null {
  const devices = text
    .split('\n')
    .filter((line) => line.trim() !== '')
    .map((line) => {
      const [used, free, total, ...name] = line.split(',').reverse();
      const [memory_total, memory_free, memory_used] = [total, free, used].map(
        (field) => Number.parseInt(field ?? '', 10) * mebibyte,
      );
      return { name: name.reverse().join(',').trim(), memory_total, memory_free, memory_used };
    });
  const whole = devices.filter(
    (one): one is Gpu['gpu_devices'][number] =>
      one.name !== '' &&
      [one.memory_total, one.memory_free, one.memory_used].every(Number.isFinite),
  );
  if (whole.length !== devices.length || whole.length === 0) return null;
  return {
    gpu_count: whole.length,
    gpu_devices: whole
      .slice(0, devicesMax)
      .map((one) => ({ ...one, name: one.name.slice(0, 128) })),
  };
}

export interface GpuProbe {
  /** Returns the last reading, and refreshes it in the background if it is old. */
  read(): Gpu | null;
}

/** Looking for the program spares most agents the code that runs one. */
export function createGpuProbe(program = findOnPath('nvidia-smi', process.env)): GpuProbe {
  if (program === null) return { read: () => null };
  let gpu: Gpu | null = null;
  let dueMs = 0;
  let absent = false;
  return {
    read: () => {
      if (!absent && performance.now() >= dueMs) {
        dueMs = performance.now() + askAgainMs;
        tryRun(program, query, { timeoutMs: deadlineMs }).then(
          ({ stdout, failure, code }) => {
            absent = code === 'ENOENT';
            gpu = failure === null ? gpusOf(stdout) : null;
          },
          () => {
            gpu = null;
          },
        );
      }
      return gpu;
    },
  };
}
