/** Instants that all processes of a machine share, on clocks that run through a suspend. */
import { uptime } from 'node:os';
import type { Ms } from '#base/brand.ts';
import { machineMonoMs } from '#base/system/system-clock.ts';

export interface Instant {
  readonly monoMs: Ms;
  readonly bootMs: Ms;
}

/** The time since the boot includes suspends, but only Linux gives fractions of a second. */
const bootResolutionMs: Ms = process.platform === 'linux' ? 10 : 1000;

export const instantNow = (): Instant => ({ monoMs: machineMonoMs(), bootMs: uptime() * 1000 });

export function msSince(instant: Instant): Ms {
  const { monoMs, bootMs } = instantNow();
  return Math.max(monoMs - instant.monoMs, bootMs - instant.bootMs - bootResolutionMs);
}
