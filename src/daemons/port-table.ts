/**
 * Reports which ports are in use from the kernel's socket tables. It names the owning process only
 * if that is our own daemon, which avoids scanning every process.
 */
import { readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { readStored } from '#base/system/stored-file.ts';
import { type Protocol, takenIn } from './proc.ts';

/** Empty without IPv6, or without Linux. */
const tableOf = (path: string): string => readStored(path) ?? '';

const listeners = (protocol: Protocol) =>
  [`/proc/net/${protocol}`, `/proc/net/${protocol}6`].flatMap((path) =>
    takenIn(tableOf(path), protocol),
  );

export const listeningPorts = (protocol: Protocol = 'tcp'): Set<number> =>
  new Set(listeners(protocol).map(({ port }) => port));

/** Users that listen on this TCP port, at whatever address. */
export const usersAt = (port: number): number[] =>
  listeners('tcp')
    .filter((one) => one.port === port)
    .map(({ uid }) => uid);

function argvOf(pid: number): string[] {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0').filter(Boolean);
  } catch (thrown) {
    // The process ended meanwhile.
    if (thrown instanceof Error && 'code' in thrown) return [];
    throw thrown;
  }
}

/** `pid` is our daemon that has this port, or null if another process has it. */
export function holdersOf(port: number, listening: ReadonlySet<number>, pid: number | null) {
  const in_use = listening.has(port);
  const argv = in_use && pid !== null ? argvOf(pid) : [];
  const name = basename(argv[0] ?? '');
  const processes =
    argv.length > 0 && pid !== null ? [{ pid, name, cmdline: argv.join(' ').slice(0, 500) }] : [];
  return { port, in_use, processes };
}
