// The programs that the comparisons run beside ours: put on this machine where they are missing
// (scripts/install-peers), and their versions.
import { spawnSync } from 'node:child_process';
import { delimiter } from 'node:path';
import { fileURLToPath } from 'node:url';

const installer = fileURLToPath(new URL('../../scripts/install-peers', import.meta.url));
const daemonInstaller = fileURLToPath(new URL('../../scripts/install-daemons', import.meta.url));
const daemons = {
  kubo: { command: ['ipfs', '--version'], version: /version (\S+)/ },
  'ipfs-cluster': { command: ['ipfs-cluster-service', '--version'], version: /version (\S+)/ },
};
const asked = {
  ...daemons,
  etcd: { command: ['etcd', '--version'], version: /etcd Version: (\S+)/ },
  redis: { command: ['redis-server', '--version'], version: /v=(\S+)/ },
  numpy: { command: ['python3', '-c', 'import numpy; print(numpy.__version__)'], version: /(\S+)/ },
  wrk: { command: ['wrk', '--version'], version: /^wrk (\S+)/ },
  garage: { command: ['garage', '--version'], version: /^garage (\S+)/ },
  restic: { command: ['restic', 'version'], version: /^restic (\S+)/ },
  seaweedfs: { command: ['weed', 'version'], version: /^version \S+ (\S+)/ },
  serf: { command: ['serf', 'version'], version: /^(?:Serf )?v?(\d\S*)/ },
};

function versionOf(name) {
  const { command, version } = asked[name];
  const [program, ...args] = command;
  const { stdout } = spawnSync(program, args, { encoding: 'utf8' });
  const [, found] = version.exec(stdout ?? '') ?? [];
  if (found === undefined) throw new Error(`${command.join(' ')} does not tell its version`);
  return found;
}

/** Makes sure that these can be started by name; answers their versions, or null if it can't. */
export function preparePeers(names) {
  if (names.length === 0) return {};
  const how = { stdio: ['ignore', 'pipe', 'inherit'], encoding: 'utf8' };
  const areDaemons = names.every((name) => name in daemons);
  if (areDaemons && spawnSync(daemonInstaller, [], how).status !== 0) return null;
  const { status, stdout } = areDaemons
    ? spawnSync(daemonInstaller, ['--print-dir'], how)
    : spawnSync(installer, names, how);
  if (status !== 0) return null;
  const folders = stdout.split('\n').filter((line) => line !== '');
  process.env.PATH = [...folders, process.env.PATH].join(delimiter);
  return Object.fromEntries(names.map((name) => [name, versionOf(name)]));
}
