/**
 * Identifies a process by boot id, pid and start time from /proc, so that a reused pid is not taken
 * for the original process. On systems without /proc these functions return null or ''.
 */
import { readFileSync } from 'node:fs';
import { systemCode } from '../error.ts';

/** The process is gone, there is no /proc, or it belongs to another user. */
const notKnown = new Set(['ENOENT', 'ESRCH', 'ENOTDIR', 'EACCES', 'EPERM']);

export function orNull<T>(thrown: unknown): T | null {
  if (notKnown.has(systemCode(thrown))) return null;
  throw thrown;
}

export function readProcFile(path: string): string | null {
  try {
    return readFileSync(path, 'utf8');
  } catch (thrown) {
    return orNull(thrown);
  }
}

export const bootId = (): string => readProcFile('/proc/sys/kernel/random/boot_id')?.trim() ?? '';

/** The fields after the command name, which may hold spaces and brackets: state is the first. */
export function statFields(stat: string): string[] {
  return stat.slice(stat.lastIndexOf(')') + 2).split(' ');
}

/** Whether a process, or a group for a negative pid, exists. Needs no file descriptor. */
export function pidExists(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (thrown) {
    if (thrown instanceof Error && 'code' in thrown) return thrown.code === 'EPERM';
    throw thrown;
  }
}
