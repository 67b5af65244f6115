/** Where a managed daemon lives and what its adapter may run: made anew for every start. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import type { Ms } from '../base/brand.ts';
import type { DaemonContext, DaemonType, Endpoint } from './api.ts';
import type { DaemonOptions } from './options.ts';

const runMsUsual: Ms = 60_000;
const outputBytesMax = 16 * 1024 * 1024;

export const homeOf = (options: DaemonOptions, runFolder: string): string =>
  options.folder ?? join(runFolder, 'home');

export interface DaemonContextParts {
  readonly options: DaemonOptions;
  readonly runFolder: string;
  readonly binary: string;
  readonly ports: Readonly<Record<string, number>>;
  readonly endpointOf: (type: DaemonType) => Endpoint | null;
  readonly peerIdOf: (type: DaemonType) => string | null;
}

function runToEnd(
  binary: string,
  args: readonly string[],
  env: Readonly<Record<string, string>>,
  msMax: Ms,
): Promise<string> {
  const options = {
    env: { ...process.env, ...env },
    timeout: msMax,
    killSignal: 'SIGKILL' as const,
    maxBuffer: outputBytesMax,
  };
  return new Promise((resolve, reject) => {
    execFile(binary, [...args], options, (error, stdout, stderr) => {
      if (error === null) {
        resolve(stdout);
        return;
      }
      const said = stderr.trim().split('\n').at(-1) ?? '';
      const why = error.killed ? `not done within ${msMax} ms` : said || error.message;
      reject(new Error(`${binary} ${args[0] ?? ''}: ${why}`, { cause: error }));
    });
  });
}

export function createDaemonContext(parts: DaemonContextParts): DaemonContext {
  const { options, runFolder, binary, ports, endpointOf, peerIdOf } = parts;
  return {
    options,
    folder: homeOf(options, runFolder),
    binary,
    ports,
    endpointOf,
    peerIdOf,
    run: (args, env, msMax = runMsUsual) => runToEnd(binary, args, env, msMax),
  };
}
