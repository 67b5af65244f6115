/** `daemon env`: prints the shell lines with which a managed daemon's own clients reach it. */
import { readFileSync } from 'node:fs';
import type { Daemon } from '#api/client/index.ts';
import { systemCode } from '#base/error.ts';
import { systemReason } from '#base/system-reason.ts';
import { socketOf } from '#daemons/listen-address.ts';
import { credentialsFileIn } from '#daemons/private-access.ts';
import type { Context } from '../command.ts';
import { ExitError } from '../exit-code.ts';

const quoted = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`;

/** null if the daemon has none of the agent's making. */
function credentialsIn(folder: string): string | null {
  const file = credentialsFileIn(folder);
  try {
    return readFileSync(file, 'utf8').trim();
  } catch (cause) {
    if (systemCode(cause) === 'ENOENT') return null;
    const remedy = "run this as the agent's user, on its machine";
    throw new ExitError('refused', `${file} can't be read: ${systemReason(cause)}; ${remedy}`);
  }
}

function variablesOf(type: Daemon['type'], folder: string, url: string): Record<string, string> {
  if (type === 'lotus') return { LOTUS_PATH: folder };
  const socket = socketOf(url);
  if (type === 'ipfs')
    return {
      IPFS_PATH: folder,
      ...(socket === null ? { IPFS_URL: url } : { IPFS_SOCKET: socket }),
    };
  const credentials = credentialsIn(folder);
  return { CLUSTER_URL: url, ...(credentials !== null && { CLUSTER_CREDENTIALS: credentials }) };
}

/** Only flags give ipfs-cluster-ctl its address. A POSIX shell takes no hyphen in a function. */
function ctlLines(url: string): string[] {
  const flags = `--force-http --host /ip4/127.0.0.1/tcp/${Number(new URL(url).port)}`;
  const asFunction = quoted(`ipfs-cluster-ctl() { command ipfs-cluster-ctl ${flags} "$@"; }`);
  const asAlias = quoted(`ipfs-cluster-ctl ${flags}`);
  return [
    `if [ -n "\${BASH_VERSION-}\${ZSH_VERSION-}" ]; then eval ${asFunction};`,
    `else alias ipfs-cluster-ctl=${asAlias}; fi`,
  ];
}

export async function printEnvironment(context: Context, type: Daemon['type']): Promise<void> {
  const { mode, title, folder, url } = await context.client.getDaemon({ type });
  if (mode !== 'managed')
    throw new ExitError('conflict', `the agent does not manage ${title}; its mode is ${mode}`);
  if (folder === null || url === null) throw new ExitError('not now', `${title} has not started`);
  const variables = variablesOf(type, folder, url);
  const lines = [
    ...Object.entries(variables).map(([name, value]) => `export ${name}=${quoted(value)};`),
    ...('CLUSTER_URL' in variables ? ctlLines(url) : []),
  ];
  if (context.json) context.print(variables, () => '');
  else context.io.out(`${lines.join('\n')}\n`);
}
