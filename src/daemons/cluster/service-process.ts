/**
 * Tells one process of ipfs-cluster-service from the next. Its API shows no start time, and it may
 * restart between two requests.
 */
import { basename } from 'node:path';
import type { Ms } from '#base/brand.ts';
import { isLoopbackUrl } from '#base/system/loopback.ts';
import { bootId, pidExists } from '#base/system/process-identity.ts';
import type { DaemonView } from '../api.ts';
import { identityOf, isAlive, ownerOf, type ProcessId } from '../proc.ts';

/** A search reads the open files of every process, so a vain one is not repeated soon. */
const searchApartMs: Ms = 15_000;

export const isServiceCommand = ([program = '', ...args]: readonly string[]): boolean =>
  basename(program) === 'ipfs-cluster-service' && args.includes('daemon');

function processIdOf(pid: number): ProcessId | null {
  const identity = identityOf(pid);
  return identity && { ...identity, boot: bootId() };
}

const nameOf = (process: ProcessId | null): string | null =>
  process !== null && isAlive(process) ? `${process.boot} ${process.pid} ${process.started}` : null;

function managedProcess(pid: number | null): string | null {
  if (pid === null) return null;
  // Without /proc no daemon is adopted, and the supervisor sees each exit of its child.
  if (bootId() === '') return pidExists(pid) ? `${performance.timeOrigin} ${pid}` : null;
  return nameOf(processIdOf(pid));
}

/** A proxy or a container's port outlives the service behind it, so only its own socket counts. */
async function listenerAt(address: string | null): Promise<ProcessId | null> {
  if (address === null || !isLoopbackUrl(address)) return null;
  const owner = await ownerOf(Number(new URL(address).port));
  return owner !== null && isServiceCommand(owner.argv) ? processIdOf(owner.pid) : null;
}

/**
 * The function returns a name for the process that runs now, or null if that can't be told. No
 * other process ever gets that name, also after a restart of the agent or the machine.
 */
export function createServiceProcess(
  view: () => Pick<DaemonView, 'mode' | 'pid' | 'url'>,
  nowMs: () => Ms,
): () => Promise<string | null> {
  let listener: ProcessId | null = null;
  let searchAtMs = Number.NEGATIVE_INFINITY;
  return async () => {
    const { mode, pid, url } = view();
    if (mode !== 'external') return managedProcess(pid);
    if (nameOf(listener) === null && nowMs() >= searchAtMs) {
      listener = await listenerAt(url);
      if (listener === null) searchAtMs = nowMs() + searchApartMs;
    }
    return nameOf(listener);
  };
}
