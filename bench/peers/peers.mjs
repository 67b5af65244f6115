// The programs that the comparisons run beside ours: put on this machine where they are missing
// (scripts/install-peers), and their versions.
import { spawnSync } from 'node:child_process';
import { delimiter } from 'node:path';
import { fileURLToPath } from 'node:url';

const installer = fileURLToPath(new URL('../../scripts/install-peers', import.meta.url));
const asked = {
  etcd: { command: ['etcd', '--version'], version: /etcd Version: (\S+)/ },
  redis: { command: ['redis-server', '--version'], version: /v=(\S+)/ },
  wrk: { command: ['wrk', '--version'], version: /^wrk (\S+)/ },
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
  const { status, stdout } = spawnSync(installer, names, {
    stdio: ['ignore', 'pipe', 'inherit'],
    encoding: 'utf8',
  });
  if (status !== 0) return null;
  // Where it has built some of them.
  const folder = stdout.trim();
  if (folder !== '') process.env.PATH = `${folder}${delimiter}${process.env.PATH}`;
  return Object.fromEntries(names.map((name) => [name, versionOf(name)]));
}
