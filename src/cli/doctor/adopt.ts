/**
 * Finds existing daemon installations (folders, processes and systemd units) and proposes a
 * `daemons:` section and an engine. It changes nothing. It proposes `managed` only for an idle
 * folder that keeps its addresses and peers that way, so never for ipfs-cluster.
 */
import { existsSync } from 'node:fs';
import { readdir, readFile, readlink } from 'node:fs/promises';
import { basename, join, resolve } from 'node:path';
import { stringify } from 'yaml';
import { type DaemonType, daemonTypes } from '#base/wire/enums.ts';
import { programs } from '#daemons/binaries.ts';
import { CauseError } from '#daemons/cause.ts';
import { readServiceFile } from '#daemons/cluster/home.ts';
import { needsCredentials, readKuboConfig } from '#daemons/kubo/kubo-config.ts';
import { networkOf } from '#daemons/kubo/kubo-network.ts';
import { firstUrl } from '#daemons/listen-address.ts';
import { findProcesses } from '#daemons/proc.ts';
import { engineFor } from './engine-advice.ts';

export interface Install {
  readonly type: DaemonType;
  /** The daemon's folder, where there is one. */
  readonly folder: string | null;
  readonly processes: readonly { readonly pid: number; readonly command: string }[];
  /** The systemd system units that start it. */
  readonly units: readonly string[];
  /** The daemon's API address according to its files or environment, or null. */
  readonly url: string | null;
  readonly needsAuth: boolean;
  /** Of a kubo whose repo can be read: it is on the public network. */
  readonly isPublic?: boolean;
}

type Env = Readonly<Record<string, string | undefined>>;

export interface SearchPaths {
  readonly home: string;
  readonly env: Env;
  readonly unitFolders: readonly string[];
}

interface Kind {
  /** The variable, the flags and the default name that select its folder. */
  readonly variable: string;
  readonly flags: readonly string[];
  readonly name: string;
  /** A file that every folder of this daemon contains. */
  readonly mark: string;
  /** The subcommand that makes its process a daemon. */
  readonly word: string;
  readonly usualUrl: string | null;
}

const kinds: Readonly<Record<DaemonType, Kind>> = {
  ipfs: {
    variable: 'IPFS_PATH',
    flags: ['--repo-dir', '--config', '-c'],
    name: '.ipfs',
    mark: 'config',
    word: 'daemon',
    usualUrl: 'http://127.0.0.1:5001',
  },
  ipfs_cluster_service: {
    variable: 'IPFS_CLUSTER_PATH',
    flags: ['--config', '-c'],
    name: '.ipfs-cluster',
    mark: 'service.json',
    word: 'daemon',
    usualUrl: 'http://127.0.0.1:9094',
  },
  // A follower's API is on a socket unless its environment says otherwise.
  ipfs_cluster_follow: {
    variable: 'IPFS_CLUSTER_PATH',
    flags: ['--config', '-c'],
    name: '.ipfs-cluster-follow',
    mark: '',
    word: 'run',
    usualUrl: null,
  },
  lotus: {
    variable: 'LOTUS_PATH',
    flags: ['--repo'],
    name: '.lotus',
    mark: '',
    word: 'daemon',
    usualUrl: 'http://127.0.0.1:1234',
  },
};
const restVariable = 'CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS';

/** Returns null for a file that is missing, unreadable for this user, or invalid. */
async function orNull<T>(read: () => T | Promise<T>): Promise<T | null> {
  try {
    return await read();
  } catch (thrown) {
    if (thrown instanceof CauseError || (thrown instanceof Error && 'code' in thrown)) return null;
    throw thrown;
  }
}

const textIn = async (path: string): Promise<string> =>
  (await orNull(() => readFile(path, 'utf8'))) ?? '';

const envOf = (entries: readonly string[]): Env =>
  Object.fromEntries(entries.map((entry) => entry.split(/=(.*)/s, 2)));

function isDaemon(type: DaemonType, [program = '', ...args]: readonly string[]): boolean {
  const name = basename(program);
  return programs[type].includes(name) && (name === 'forest' || args.includes(kinds[type].word));
}

/** The folder that a command line and its environment select; null: unknown. */
function folderOf(type: DaemonType, argv: readonly string[], env: Env, cwd: string): string | null {
  const { variable, flags, name } = kinds[type];
  const words = argv.flatMap((word) => (word.startsWith('-') ? word.split(/=(.*)/s, 2) : word));
  const flag = words.findIndex((word) => flags.includes(word));
  const path = (flag < 0 ? env[variable] : words[flag + 1]) || `~/${name}`;
  if (!path.startsWith('~/')) return resolve(cwd, path);
  return env.HOME === undefined ? null : join(env.HOME, path.slice(2));
}

/** A process or unit that runs a daemon. */
interface Runner extends Pick<Install, 'folder' | 'processes' | 'units'> {
  readonly env: Env;
}

async function processesOf(type: DaemonType): Promise<Runner[]> {
  const found = await findProcesses((argv) => isDaemon(type, argv));
  const runners = found.map(async ({ pid, argv }) => {
    const env = envOf((await textIn(`/proc/${pid}/environ`)).split('\0'));
    const cwd = (await orNull(() => readlink(`/proc/${pid}/cwd`))) ?? '/';
    const processes = [{ pid, command: argv.join(' ').slice(0, 200) }];
    return { folder: folderOf(type, argv, env, cwd), env, processes, units: [] };
  });
  return Promise.all(runners);
}

async function unitsOf(type: DaemonType, { unitFolders, home }: SearchPaths): Promise<Runner[]> {
  const found: Runner[] = [];
  for (const folder of unitFolders) {
    const names = existsSync(folder) ? await readdir(folder) : [];
    for (const name of names.filter((one) => one.endsWith('.service'))) {
      const path = join(folder, name);
      const text = (await textIn(path)).replaceAll('%h', home);
      const wordsOf = (key: string): string[] =>
        [...text.matchAll(new RegExp(`^${key}=[-@:+!]*(.+)$`, 'gm'))]
          .flatMap(([, line = '']) => line.match(/(?:"[^"]*"|\S)+/g) ?? [])
          .map((word) => word.replaceAll('"', ''));
      const [argv, env] = [wordsOf('ExecStart'), envOf(wordsOf('Environment'))];
      if (isDaemon(type, argv))
        found.push({ folder: folderOf(type, argv, env, '/'), env, processes: [], units: [path] });
    }
  }
  return found;
}

async function apiIn(
  type: DaemonType,
  folder: string | null,
): Promise<Pick<Install, 'url' | 'needsAuth' | 'isPublic'>> {
  const none = { url: null, needsAuth: false };
  if (folder === null || type === 'ipfs_cluster_follow') return none;
  if (type === 'lotus') return { ...none, url: firstUrl(await textIn(join(folder, 'api'))) };
  if (type === 'ipfs_cluster_service') {
    const file = await orNull(() => readServiceFile(folder));
    return file === null ? none : { url: file.url, needsAuth: file.needsPassword };
  }
  const config = await orNull(() => readKuboConfig(folder));
  if (config === null) return none;
  const isPublic = networkOf(config, existsSync(join(folder, 'swarm.key'))) === 'public';
  const url = firstUrl(config.Addresses.API);
  return { url, needsAuth: needsCredentials(config), ...(isPublic && { isPublic }) };
}

/** Returns one install for each folder of each type, this user's own first. */
export async function findInstalls(places: SearchPaths): Promise<Install[]> {
  const installs: Install[] = [];
  for (const type of daemonTypes) {
    // Both ipfs-cluster programs read one variable. In a shell it usually means the service.
    const shell = { ...(type === 'ipfs_cluster_follow' ? {} : places.env), HOME: places.home };
    const usual = folderOf(type, [], shell, '.');
    const own = usual !== null && existsSync(join(usual, kinds[type].mark)) ? usual : null;
    // A runner whose folder is unknown may be running this user's folder.
    const runners = [...(await processesOf(type)), ...(await unitsOf(type, places))].map(
      (runner) => ({ ...runner, folder: runner.folder ?? own }),
    );
    const folders = new Set([...(own === null ? [] : [own]), ...runners.map((one) => one.folder)]);
    for (const folder of folders) {
      const its = runners.filter((runner) => runner.folder === folder);
      const { url, ...api } = await apiIn(type, folder);
      const moved = type.startsWith('ipfs_cluster_')
        ? firstUrl(its.flatMap(({ env }) => env[restVariable]?.split(',') ?? []))
        : null;
      const processes = its.flatMap((runner) => runner.processes);
      const units = its.flatMap((runner) => runner.units);
      installs.push({ type, folder, processes, units, url: moved ?? url, ...api });
    }
  }
  return installs;
}

const runnerOf = ({ units, processes: [first] }: Install): string | null =>
  units.length > 0 ? units.join(', ') : first === undefined ? null : `process ${first.pid}`;

function proposeOne(install: Install): { options: object; notes: string[] } {
  const { type, folder, needsAuth } = install;
  const by = runnerOf(install);
  const isCluster = type.startsWith('ipfs_cluster_');
  const canManage = type === 'lotus' || (!isCluster && install.url !== null && !needsAuth);
  if (by === null && canManage)
    return {
      options: { mode: 'managed', folder },
      notes: [`nothing runs ${folder}. The agent will start it; it keeps its listen addresses`],
    };
  const notes = [by === null ? `nothing runs ${folder}; start it as before` : `run by ${by}`];
  if (isCluster) notes.push('keep running it yourself, so that it stays in its own cluster');
  else if (canManage && folder !== null)
    notes.push(`for the agent to run it, stop that and set mode: managed, folder: ${folder}`);
  const url = install.url ?? kinds[type].usualUrl;
  if (url === null) {
    notes.push(`to monitor it, start it with ${restVariable} set, and run doctor --adopt again`);
    return { options: { mode: 'off' }, notes };
  }
  if (install.url === null) notes.push('its files name no TCP address for its API; check url');
  if (needsAuth) notes.push('its API needs credentials; add auth: { type, file }');
  const token = type === 'lotus' && folder !== null ? join(folder, 'token') : null;
  const auth = token === null ? {} : { auth: { type: 'bearer', file: token } };
  return { options: { mode: 'external', url, ...auth }, notes };
}

const consentNote =
  'network: public consents that anybody can fetch what this kubo stores, including all copies ' +
  'that the cluster puts there. Without that line it gets none';

export function proposalOf(installs: readonly Install[]) {
  const { engine, why } = engineFor(installs);
  const daemons: Record<string, unknown> = {};
  const notes: string[] = [];
  for (const install of installs) {
    const { type, folder } = install;
    if (type in daemons) {
      notes.push(`${type}: ${runnerOf(install)} runs another one, in ${folder}; it is left out`);
      continue;
    }
    const proposed = proposeOne(install);
    const needsConsent = install.isPublic === true && engine !== 'embedded';
    daemons[type] = { ...proposed.options, ...(needsConsent && { network: 'public' }) };
    if (needsConsent) proposed.notes.push(consentNote);
    notes.push(...proposed.notes.map((note) => `${type}: ${note}`));
  }
  const content = engine === 'embedded' ? {} : { content: { engine } };
  if (engine !== 'embedded') notes.unshift(`content.engine ${engine}: ${why}`);
  const yaml = installs.length === 0 ? '' : stringify({ ...content, daemons });
  return { ...content, daemons, notes, yaml };
}
