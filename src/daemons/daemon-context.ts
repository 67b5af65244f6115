/** Builds the context that an adapter gets for each start of a managed daemon. */
import { dirname, join, resolve, sep } from 'node:path';
import type { Ms } from '#base/brand.ts';
import { runExecutable } from '#base/system/run.ts';
import type { DaemonContext, DaemonHome } from './api.ts';
import { daemonEnvironment } from './environment.ts';
import type { DaemonOptions } from './options.ts';

const runMsUsual: Ms = 60_000;

export const homeDirOf = (options: DaemonOptions, runFolder: string): string =>
  options.folder ?? join(runFolder, 'home');

export function daemonHome(options: DaemonOptions, runFolder: string): DaemonHome {
  const folder = homeDirOf(options, runFolder);
  const inDataFolder = resolve(folder).startsWith(`${resolve(dirname(runFolder))}${sep}`);
  return { options, folder, inDataFolder };
}

export type DaemonContextParts = Omit<DaemonContext, 'folder' | 'inDataFolder' | 'run'>;

export function createDaemonContext(parts: DaemonContextParts): DaemonContext {
  const { options, runFolder, binary, ports, endpointOf, peerIdOf } = parts;
  return {
    ...daemonHome(options, runFolder),
    runFolder,
    binary,
    ports,
    endpointOf,
    peerIdOf,
    run: (args, env, msMax = runMsUsual) =>
      runExecutable(binary, args, { env: daemonEnvironment(env), timeoutMs: msMax }),
  };
}
