/**
 * Ensures that one process uses a data folder. The lock file `lock.N` identifies its owner by boot
 * id, pid and start time, so a reused pid is not mistaken for the owner. Only the lock owner
 * removes a stale lock: a successor first creates `lock.N+1`, which only one process can do, and
 * then removes the old file. Start times come from Linux's /proc. Other systems use the pid alone.
 */
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { AgentError, systemCode } from '#base/error.ts';
import { bootId, pidExists, readProcFile, statFields } from '#base/system/process-identity.ts';
import { type Disk, readOrEmpty } from './disk.ts';

export interface Owner {
  readonly pid: number;
  /** Start time of the process in ticks since boot; empty if unavailable. */
  readonly started: string;
  /** The machine's boot id; empty if unavailable. */
  readonly boot: string;
}

/** Identifies processes. Tests substitute their own. */
export interface Processes {
  self(): Owner;
  alive(owner: Owner): boolean;
}

const statOf = (pid: number): string[] => statFields(readProcFile(`/proc/${pid}/stat`) ?? '');

/** Field 22 of the stat line: ticks since boot. */
const startedAt = (pid: number): string => statOf(pid)[19] ?? '';

/** A zombie whose threads have all ended no longer owns anything (fields 3 and 20). */
function isDeadZombie(pid: number): boolean {
  const fields = statOf(pid);
  return fields[0] === 'Z' && Number(fields[17]) <= 1;
}

export const processes: Processes = {
  self: () => ({ pid: process.pid, started: startedAt(process.pid), boot: bootId() }),
  alive: (owner) =>
    owner.boot === bootId() &&
    pidExists(owner.pid) &&
    startedAt(owner.pid) === owner.started &&
    !isDeadZombie(owner.pid),
};

export interface FolderLock {
  /** A note for the startup report if a stale lock was removed. */
  readonly note: string | null;
  release(): Promise<void>;
}

function parseOwner(bytes: Buffer): Owner | null {
  try {
    const value = JSON.parse(bytes.toString('utf8')) as Partial<Owner> | null;
    const { pid, started, boot } = value ?? {};
    const whole = typeof pid === 'number' && typeof started === 'string';
    return whole && typeof boot === 'string' ? { pid, started, boot } : null;
  } catch (thrown) {
    // A lock is written before it is linked, so only a machine crash leaves a partial one.
    if (thrown instanceof SyntaxError) return null;
    throw thrown;
  }
}

interface FoundLock {
  readonly number: number;
  readonly owner: Owner | null;
}

const nameOf = (number: number): string => `lock.${number}`;

async function findLocks(disk: Disk, dir: string): Promise<FoundLock[]> {
  const found: FoundLock[] = [];
  for (const name of await disk.list(dir)) {
    const match = /^lock\.(\d+)$/.exec(name);
    const bytes = match ? await readOrEmpty(disk, join(dir, name)) : null;
    if (match && bytes !== null) found.push({ number: Number(match[1]), owner: parseOwner(bytes) });
  }
  return found;
}

function refuseWhileAlive(locks: readonly FoundLock[], dir: string, world: Processes): void {
  for (const { owner } of locks)
    if (owner !== null && world.alive(owner))
      throw new AgentError(
        'already-running',
        `another agent (pid ${owner.pid}) uses the data folder ${dir}`,
      );
}

/** Locks `dir`. Throws `already-running` with the owner's pid if the owner is alive. */
export async function lockFolder(
  disk: Disk,
  dir: string,
  world: Processes = processes,
): Promise<FolderLock> {
  const self = world.self();
  const mine = join(dir, `lock-${self.pid}-${randomUUID()}.tmp`);
  const file = await disk.create(mine);
  try {
    await file.write(Buffer.from(JSON.stringify(self)), 0);
  } finally {
    await file.close();
  }
  try {
    return await takeNext(disk, dir, world, mine);
  } catch (thrown) {
    // Only the lock owner removes temporary files, so another agent has just taken the lock.
    if (systemCode(thrown) !== 'ENOENT') throw thrown;
    throw new AgentError('already-running', `another agent has just started in ${dir}`);
  } finally {
    await disk.remove(mine);
  }
}

async function takeNext(
  disk: Disk,
  dir: string,
  world: Processes,
  mine: string,
): Promise<FolderLock> {
  for (;;) {
    const stale = await findLocks(disk, dir);
    refuseWhileAlive(stale, dir, world);
    const number = Math.max(0, ...stale.map((lock) => lock.number)) + 1;
    const path = join(dir, nameOf(number));
    if (!(await disk.link(mine, path))) continue;
    try {
      // Other agents may have taken and released locks between the scan and the link.
      const others = (await findLocks(disk, dir)).filter((lock) => lock.number !== number);
      refuseWhileAlive(others, dir, world);
    } catch (thrown) {
      await disk.remove(path);
      throw thrown;
    }
    for (const lock of stale) await disk.remove(join(dir, nameOf(lock.number)));
    const pids = stale.map(({ owner }) => `pid ${owner?.pid ?? 'unknown'}`).join(', ');
    const note = pids === '' ? null : `a lock left by ${pids}, which is gone, was removed`;
    return { note, release: async () => void (await disk.remove(path)) };
  }
}
