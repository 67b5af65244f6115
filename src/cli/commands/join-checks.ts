/** Checks what would stop the agent's start, before `join` spends its single-use token. */
import { once } from 'node:events';
import { createServer } from 'node:net';
import { errorText, systemCode } from '../../base/error.ts';
import { loadTls } from '../../node/access/tls-files.ts';
import type { Config } from '../../node/config/config.ts';
import { readStored } from '../../system/stored-file.ts';
import { parseNetworkKey } from '../../wire/network-key.ts';
import { ExitError } from '../exit-code.ts';

const unused = 'Nothing was done, and no token used';

const causes: Readonly<Record<string, string>> = {
  EADDRINUSE: 'the port is in use',
  EACCES: 'this user may not use the port',
  EADDRNOTAVAIL: 'this machine has no such address',
  ENOTFOUND: 'the name is unknown',
};

async function checkListener(name: 'http' | 'mesh', host: string, port: number): Promise<void> {
  const server = createServer().listen({ host, port, exclusive: true });
  try {
    await once(server, 'listening');
  } catch (cause) {
    const code = systemCode(cause);
    throw new ExitError(
      code === 'EADDRINUSE' ? 'failure' : 'usage',
      `${name}Host ${host}, ${name}Port ${port}: ${causes[code] ?? errorText(cause)}. ${unused}`,
      { cause },
    );
  }
  server.close();
}

export async function checkListeners(config: Config): Promise<void> {
  await loadTls(config.http.tls);
  await checkListener('http', config.httpHost, config.httpPort);
  if (!config.dialOutOnly) await checkListener('mesh', config.meshHost, config.meshPort);
}

/** A configured key file replaces the key that the token brings. */
export function checkNetworkKeyFile({ networkKeyFile: file }: Config, tokenKey: string): void {
  if (file === null) return;
  const text = readStored(file);
  if (text !== null && parseNetworkKey(text) === parseNetworkKey(tokenKey)) return;
  const why = text === null ? 'is missing' : 'holds another key than the join token';
  throw new ExitError('usage', `networkKeyFile: ${file} ${why}; remove the setting. ${unused}`);
}
