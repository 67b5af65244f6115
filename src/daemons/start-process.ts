/**
 * Starts a managed daemon once: finds its binary, chooses its ports, lets the adapter prepare,
 * computes the limits and launches the process. A failure throws and leaves nothing running.
 */

import { mkdirSync } from 'node:fs';
import type { Ms } from '#base/brand.ts';
import { withDeadline } from '#base/system/deadline.ts';
import { fileStamp } from '#base/system/file-stamp.ts';
import { daemonTypes } from '#base/wire/enums.ts';
import type { DaemonAdapter, DaemonContext, DaemonHome } from './api.ts';
import { findBinary } from './binaries.ts';
import { CauseError } from './cause.ts';
import { createDaemonContext, daemonHome, homeDirOf } from './daemon-context.ts';
import { checkHome } from './known-home.ts';
import { limitsOf, machineOf } from './limits.ts';
import type { PortReservations } from './port-reservations.ts';
import { choosePorts } from './ports.ts';
import { type DaemonProcess, launchProcess, noteFor, readNote } from './process.ts';
import { optionHashes } from './start-conditions.ts';

const prepareMsMax: Ms = 90_000;

export interface StartParts extends Pick<DaemonContext, 'options' | 'endpointOf' | 'peerIdOf'> {
  readonly adapter: DaemonAdapter;
  /** Holds process records, output and, by default, the daemon's own folder. */
  readonly runFolder: string;
  /** Whether the port belongs to another daemon of this agent. */
  readonly claimed: (port: number) => boolean;
}

export interface Started {
  readonly process: DaemonProcess;
  readonly context: DaemonContext;
  readonly notes: readonly string[];
  readonly unenforced: readonly string[];
}

const same = (a: Readonly<Record<string, number>>, b: Readonly<Record<string, number>>): boolean =>
  JSON.stringify(Object.entries(a).sort()) === JSON.stringify(Object.entries(b).sort());

export const isClosed = (adapter: DaemonAdapter, home: DaemonHome): boolean =>
  (adapter.closedPorts?.(home) ?? null) !== null;

export function wantedPorts(adapter: DaemonAdapter, home: DaemonHome): Record<string, number> {
  const closed = adapter.closedPorts?.(home) ?? [];
  const all = Object.entries({ ...adapter.ports, ...home.options.ports });
  return Object.fromEntries(all.filter(([name]) => !closed.includes(name)));
}

export async function startProcess(
  parts: StartParts,
  reservations: PortReservations,
  signal: AbortSignal,
): Promise<Started> {
  const { adapter, options, runFolder } = parts;
  mkdirSync(runFolder, { recursive: true, mode: 0o700 });
  const binary = findBinary(adapter.binaries, options.binary, process.env);
  await adapter.mend?.(homeDirOf(options, runFolder));
  checkHome(parts);
  const home = daemonHome(options, runFolder);
  const wanted = wantedPorts(adapter, home);
  const last = readNote(runFolder);
  const kept = adapter.keptPorts?.(home) ?? {};
  const { ports: chosen, notes } = await choosePorts({
    title: adapter.title,
    wanted: Object.fromEntries(Object.entries(wanted).filter(([name]) => !(name in kept))),
    udp: adapter.udpPorts ?? [],
    last: last !== null && same(last.wanted, wanted) ? last.ports : null,
    claimed: parts.claimed,
    reserve: reservations.reserve,
    isOrphan: ({ argv }) => last !== null && argv.join('\0') === last.argv.join('\0'),
  });
  reservations.keep(Object.values(chosen));
  const ports = { ...wanted, ...chosen, ...kept };
  const context = createDaemonContext({ ...parts, binary, ports });
  const prepared = await withDeadline(prepareMsMax, `preparing ${adapter.title}`, (late) =>
    adapter.prepare(context, AbortSignal.any([signal, late])),
  );
  if (signal.aborted) throw new CauseError('failed', 'the agent is stopping');
  const spread = daemonTypes.indexOf(adapter.type);
  const limits = limitsOf(options.limits ?? {}, machineOf(process.env), spread);
  const applied = {
    options: optionHashes(options, isClosed(adapter, home)),
    program: await fileStamp(binary),
  };
  const process_ = await launchProcess({
    folder: runFolder,
    note: { ...noteFor([binary, ...prepared.args], ports, wanted), applied },
    ...limits,
    env: { ...limits.env, ...prepared.env },
    syncsOutput: prepared.syncsOutput === true,
  });
  return { process: process_, context, notes, unenforced: limits.unenforced };
}
