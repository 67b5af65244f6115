/**
 * Gives a child process a low priority. Outside a cgroup, Linux first shares the CPU evenly among
 * sessions ("autogroups"), and niceness counts only within one. A busy child would then use up its
 * agent's share and take a full one from the daemons. So it gets a session of low priority.
 */
import { readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { constants, getPriority, setPriority } from 'node:os';
import { setTimeout as wait } from 'node:timers/promises';
import type { Ms } from '../brand.ts';
import { systemCode } from '../error.ts';

/** Without privileges, the kernel takes one change in this time from the whole machine. */
const retryMs: Ms = 100;
const attemptsMax = 50;

/** Whether a child should start in a session of its own. */
export function sharesCpuBySession(): boolean {
  try {
    return readFileSync('/proc/sys/kernel/sched_autogroup_enabled', 'latin1').startsWith('1');
  } catch {
    return false;
  }
}

async function lowerSession(pid: number, niceness: number): Promise<void> {
  for (let attempt = 0; attempt < attemptsMax; attempt++)
    try {
      return await writeFile(`/proc/${pid}/autogroup`, String(niceness));
    } catch (thrown) {
      // The child has ended, or a sandbox forbids this.
      if (systemCode(thrown) !== 'EAGAIN') return;
      await wait(retryMs, null, { ref: false });
    }
}

export function lowerPriority(pid: number, hasOwnSession: boolean): void {
  try {
    const niceness = Math.max(getPriority(), constants.priority.PRIORITY_BELOW_NORMAL);
    if (hasOwnSession) void lowerSession(pid, niceness);
    setPriority(pid, niceness);
  } catch {
    // A system call filter may forbid this. The child works without it.
  }
}
