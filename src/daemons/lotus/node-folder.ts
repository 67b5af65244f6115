/** Reads a Filecoin node's folder: which program it belongs to, and where the node answers. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { systemCode } from '#base/error.ts';
import type { DaemonContext } from '../api.ts';
import type { Endpoint } from '../daemon-client.ts';
import type { Program } from './settings.ts';

/** The agent overwrites Forest's configuration, so it uses a file name of its own. */
export const forestConfig = 'bellwether-forest.toml';

const marks: Readonly<Record<Program, readonly string[]>> = {
  lotus: ['keystore', 'datastore'],
  forest: [forestConfig],
};

/** The programs that have a node in this folder. */
export const programsIn = (folder: string): Program[] =>
  (['lotus', 'forest'] as const).filter((program) =>
    marks[program].some((name) => existsSync(join(folder, name))),
  );

/** The node writes these files during startup. Until then, or if the disk fails, there is none. */
function textIn(folder: string, name: string): string | null {
  try {
    return readFileSync(join(folder, name), 'utf8').trim();
  } catch (thrown) {
    if (systemCode(thrown) !== '') return null;
    throw thrown;
  }
}

/** The URL for the multiaddr in Lotus's `api` file. A wildcard address is reached on loopback. */
function urlOf(address: string): string | null {
  const [, family, host, port] =
    /^\/(ip[46]|dns[46]?)\/([\w.:-]+)\/tcp\/(\d+)(?:\/|$)/.exec(address) ?? [];
  if (host === undefined) return null;
  if (family === 'ip6') return `http://[${host === '::' ? '::1' : host}]:${port}`;
  return `http://${host === '0.0.0.0' ? '127.0.0.1' : host}:${port}`;
}

export function endpointOf(program: Program, { folder, ports }: DaemonContext): Endpoint {
  const announced = program === 'lotus' ? urlOf(textIn(folder, 'api') ?? '') : null;
  const token = textIn(folder, 'token');
  return {
    url: announced ?? `http://127.0.0.1:${ports.rpc}`,
    authorization: token === null ? null : `Bearer ${token}`,
    tls: null,
  };
}
