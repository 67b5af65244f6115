/**
 * Prepares kubo's repo and configuration. In a repo that an operator created, only the configured
 * settings change. A repo that the agent created also gets its ports and the settings for the
 * node's role. Every change backs up the file and goes through `ipfs config`.
 */

import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { BlockList } from 'node:net';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import type { Ms } from '#base/brand.ts';
import { errorText } from '#base/error.ts';
import { firstIssues } from '#base/first-issues.ts';
import { networkedAddresses } from '#base/network-cards.ts';
import { diskSpaceOf } from '#base/system/disk-space.ts';
import { copyDurably, syncPath, writeDurably } from '#base/system/durable-file.ts';
import { networkInterfaces } from '#base/system/network-interfaces.ts';
import type { Role } from '#base/wire/cluster/member.ts';
import type { DaemonContext, DaemonHome } from '../api.ts';
import { CauseError } from '../cause.ts';
import { addressList, firstPort, firstSocketUrl } from '../listen-address.ts';
import { socketPathOf } from '../private-access.ts';
import { madeByAgent, makeHome } from '../repo-init.ts';
import {
  applied,
  isObject,
  type Json,
  type JsonObject,
  leftoverPaths,
  valueAt,
} from './json-paths.ts';
import {
  addedFilters,
  isConfined,
  isOfNetwork,
  isOverTcp,
  localFilters,
  localSettings,
  networkOf,
  privateSettings,
  undoSettings,
} from './kubo-network.ts';
import {
  type Replaced,
  readReplaced,
  replacedBy,
  spelledLike,
  storedIn,
  withoutSettings,
  writeReplaced,
} from './kubo-settings.ts';

const copiesMax = 10;
const copyPrefix = 'config.before-bellwether-';
/** The configuration before `network: local` or `privateNetwork` was applied. */
export const beforeNetwork = 'config.before-network';
const markText = 'The agent made this repo and sets its limits by the role of the node.\n';

export const kuboConfigSchema = z
  .looseObject({
    Identity: z.looseObject({ PeerID: z.string() }),
    Addresses: z.looseObject({
      Swarm: z.array(z.string()).nullish(),
      NoAnnounce: z.array(z.string()).nullish(),
    }),
    Swarm: z.looseObject({ AddrFilters: z.array(z.string()).nullish() }).nullish(),
    Datastore: z.looseObject({ Spec: z.looseObject({}).nullish() }),
  })
  // The input is parsed JSON. Validating each value would take seconds for a large file.
  .and(z.record(z.string(), z.custom<Json>()));
export type KuboConfig = z.infer<typeof kuboConfigSchema>;

export function readKuboConfig(folder: string, name = 'config'): KuboConfig | null {
  const path = join(folder, name);
  if (!existsSync(path)) return null;
  let parsed: ReturnType<typeof kuboConfigSchema.safeParse>;
  try {
    parsed = kuboConfigSchema.safeParse(JSON.parse(readFileSync(path, 'utf8')));
  } catch (cause) {
    throw new CauseError('bad-config', `${path} is not JSON: ${errorText(cause)}`, { cause });
  }
  if (parsed.success) return parsed.data;
  throw new CauseError('bad-config', `${path}: ${firstIssues(parsed.error)}`);
}

/** How many connections a node of this role keeps, and how it cleans up. */
function roleSettings(role: Role): JsonObject {
  const [low, high] = {
    master: [200, 400],
    worker: [100, 250],
    leecher: [32, 96],
    witness: [8, 32],
  }[role] as [number, number];
  return {
    'Swarm.ConnMgr.Type': 'basic',
    'Swarm.ConnMgr.LowWater': low,
    'Swarm.ConnMgr.HighWater': high,
    'Swarm.ConnMgr.GracePeriod': '20s',
    'Datastore.GCPeriod': role === 'leecher' ? '30m' : '1h',
    'Datastore.StorageGCWatermark': 85,
  };
}

/**
 * kubo's default limit is 10 GB, and ipfs-cluster allocates no pin to a full repo. The embedded
 * engine keeps the same blocks on this disk, so kubo then collects garbage before it fills half.
 */
const diskSettings = (diskBytes: number, isStore: boolean): JsonObject => ({
  'Datastore.StorageMax': `${diskBytes}B`,
  ...(isStore ? {} : { 'Datastore.StorageGCWatermark': 40 }),
});

/**
 * By default kubo does not fsync blocks. A power loss could then take an acknowledged add, or leave
 * the root of MFS empty, with which kubo does not start.
 */
function syncSettings({ Datastore }: KuboConfig): JsonObject {
  const synced = (_name: string, value: Json): Json =>
    isObject(value) && value.type === 'flatfs' ? { ...value, sync: true } : value;
  return Datastore.Spec
    ? { 'Datastore.Spec': JSON.parse(JSON.stringify(Datastore.Spec, synced)) }
    : {};
}

/** By default kubo serves a corrupt block to `ipfs cat`, its gateway and its peers. */
const checkSettings: JsonObject = { 'Datastore.HashOnRead': true };

/** Whether a repo of the agent's lacks that check, although no setting turns it off. */
export function lacksHashOnRead(
  config: KuboConfig,
  { settings }: DaemonContext['options'],
): boolean {
  return (
    config.Datastore.HashOnRead !== true && !/HashOnRead/i.test(JSON.stringify(settings ?? {}))
  );
}

/** Without the ranges that hold an address of this machine. */
function withoutOwn(ranges: readonly string[]): string[] {
  const own = networkedAddresses(networkInterfaces());
  return ranges.filter((range) => {
    const [, ip, network, bits] = /^\/(ip[46])\/([^/]+)\/ipcidr\/(\d+)$/.exec(range) ?? [];
    if (network === undefined) return true;
    const held = new BlockList();
    const [family, type] = ip === 'ip4' ? (['IPv4', 'ipv4'] as const) : (['IPv6', 'ipv6'] as const);
    held.addSubnet(network, Number(bits), type);
    // BlockList would find every IPv4 address in an IPv6 range that holds ::ffff:0:0/96.
    return !own.some((one) => one.family === family && held.check(one.address, type));
  });
}

/**
 * kubo's server profile blocks all private networks, because hosting providers object to scans.
 * This unblocks those that this machine is in, as other cluster members may be there too.
 */
const neighbourSettings = ({ Addresses, Swarm }: KuboConfig): JsonObject => ({
  'Swarm.AddrFilters': withoutOwn(Swarm?.AddrFilters ?? []),
  'Addresses.NoAnnounce': withoutOwn(Addresses.NoAnnounce ?? []),
});

/** Replaces the swarm port in the listen addresses. Addresses on other ports are unchanged. */
export function withSwarmPort(addresses: readonly string[], port: number): string[] {
  const first = /\/(?:tcp|udp)\/(\d+)/.exec(addresses[0] ?? '')?.[1];
  if (first === undefined || first === '0') return [...addresses];
  return addresses.map((address) =>
    address.replace(new RegExp(`/(tcp|udp)/${first}(?=/|$)`), `/$1/${port}`),
  );
}

const listeners = { rpc: 'API', gateway: 'Gateway', swarm: 'Swarm' } as const;

const isAgentsRepo = ({ folder, inDataFolder }: DaemonHome): boolean =>
  inDataFolder === true || existsSync(join(folder, madeByAgent));

/** kubo's RPC needs a port only for the credentials that a user has given it. */
export function closedPorts(home: DaemonHome): string[] | null {
  const { auth } = home.options;
  const isNew = !['config', 'datastore_spec'].some((name) => existsSync(join(home.folder, name)));
  if (auth === 'none' || !(isNew || isAgentsRepo(home))) return null;
  return auth === undefined ? ['rpc', 'gateway'] : ['gateway'];
}

/** The ports in an operator's repo, except those that `ports` overrides. */
export function keptPorts(home: DaemonHome): Record<string, number> {
  const config = isAgentsRepo(home) ? null : readKuboConfig(home.folder);
  const kept = Object.entries(listeners).flatMap(([name, key]) => {
    const port = firstPort(config?.Addresses[key]);
    return port === null || home.options.ports?.[name] !== undefined ? [] : [[name, port]];
  });
  return Object.fromEntries(kept);
}

/** The address of the API or gateway. An operator's repo changes only the port, if asked to. */
function listenSetting(
  name: 'rpc' | 'gateway',
  current: KuboConfig,
  { options, ports }: Pick<DaemonContext, 'options' | 'ports'>,
  isAgents: boolean,
): JsonObject {
  const path = `Addresses.${listeners[name]}`;
  const there = valueAt(current, path);
  const loopback = { [path]: `/ip4/127.0.0.1/tcp/${ports[name]}` };
  if (isAgents) return options.auth === 'none' ? loopback : { [path]: null };
  if (options.ports?.[name] === undefined) return there === undefined ? {} : { [path]: there };
  if (firstPort(there) === null) return loopback;
  const moved = withSwarmPort(addressList(there), ports[name] ?? 0);
  return { [path]: moved.length === 1 ? moved.join() : moved };
}

/** Returns the desired configuration for this start. Later settings override earlier ones. */
export function wantedConfig(
  current: KuboConfig,
  context: Pick<DaemonContext, 'options' | 'ports' | 'inDataFolder'>,
  how: {
    readonly role: Role;
    readonly ours: boolean;
    /** The size of the disk that holds the repo, or 0 if unknown. */
    readonly diskBytes: number;
    /** Whether this node's copies are stored in the repo. */
    readonly isStore?: boolean;
    /** The address filters that a user has added since the repo became local. */
    readonly filters?: string[];
    /** The path of the socket for the RPC of a repo of the agent's. */
    readonly socket: () => string;
  },
): JsonObject {
  const { options, ports } = context;
  const { swarm = 4001 } = ports;
  const { isStore = false, filters = [] } = how;
  const isAgents = how.ours || context.inDataFolder === true;
  const listed = current.Addresses.Swarm ?? [];
  const movesSwarm = isAgents || options.ports?.swarm !== undefined;
  const addresses = movesSwarm ? withSwarmPort(listed, swarm) : listed;
  const overTcp = addresses.filter(isOverTcp);
  const open = applied(current, [
    how.ours ? { ...roleSettings(how.role), ...neighbourSettings(current), ...checkSettings } : {},
    how.ours && how.diskBytes > 0 && !options.storageMax
      ? diskSettings(how.diskBytes, isStore)
      : {},
    how.ours ? syncSettings(current) : {},
    movesSwarm ? { 'Addresses.Swarm': addresses } : {},
    options.privateNetwork ? { ...privateSettings, 'Addresses.Swarm': overTcp } : {},
    options.network === 'local'
      ? {
          ...localSettings,
          'Addresses.Swarm': [`/ip4/127.0.0.1/tcp/${swarm}`],
          'Swarm.AddrFilters': filters,
        }
      : {},
    options.storageMax ? { 'Datastore.StorageMax': `${options.storageMax}B` } : {},
    listenSetting('gateway', current, context, isAgents),
    ...Object.entries(options.settings ?? {}).map(([path, value]) =>
      spelledLike(current, applied({}, [{ [path]: value }])),
    ),
    listenSetting('rpc', current, context, isAgents),
  ]);
  const hasPort = options.auth !== undefined && needsCredentials(open);
  const api = (): string => (hasPort ? `/ip4/127.0.0.1/tcp/${ports.rpc}` : `/unix${how.socket()}`);
  const isClosed = isAgents && options.auth !== 'none';
  const next = isClosed ? applied(open, [{ 'Addresses.API': api() }]) : open;
  // Without Datastore.Spec kubo cannot open the repo again, even to replace the configuration.
  const spec = isObject(next.Datastore) ? next.Datastore.Spec : undefined;
  if (current.Datastore.Spec && !(isObject(spec) && Object.keys(spec).length > 0))
    throw new CauseError(
      'bad-config',
      'daemons.ipfs.settings: they would remove Datastore.Spec. List only the values to change',
    );
  // A user's filters add to those of a local kubo, and can't replace them.
  return options.network === 'local' ? applied(next, [localFilters(next)]) : next;
}

/** kubo keeps these itself and refuses to be given them: its own key, those of pinning services. */
const withoutSecrets = (name: string, value: Json): Json | undefined =>
  name === 'PrivKey' || (name === 'API' && isObject(value) && 'Key' in value) ? undefined : value;

/** The names of the configuration's copies, the oldest first. */
export const copiesIn = (folder: string): string[] =>
  readdirSync(folder)
    .filter((name) => name.startsWith(copyPrefix))
    .sort();

async function keepCopy(folder: string): Promise<void> {
  const read = (name: string): string => readFileSync(join(folder, name), 'utf8');
  const newest = copiesIn(folder).at(-1);
  // A setting that kubo drops is written again at every start.
  if (newest !== undefined && read(newest) === read('config')) return;
  const stamp = new Date().toISOString().replace(/[:.]/g, '-');
  await copyDurably(join(folder, 'config'), join(folder, `${copyPrefix}${stamp}`));
  // Always keep the oldest copy, which is the operator's original.
  for (const name of copiesIn(folder).slice(1, -(copiesMax - 1))) rmSync(join(folder, name));
}

/** Runs a command that writes the configuration, then fsyncs it, which kubo does not do. */
async function runSynced(
  context: DaemonContext,
  args: readonly string[],
  msMax?: Ms,
): Promise<void> {
  const { folder } = context;
  await context.run(args, { IPFS_PATH: folder }, msMax);
  for (const path of [join(folder, 'config'), folder]) await syncPath(path);
}

/**
 * Migrates an older repo, which an upgraded kubo refuses to open even to change its configuration.
 * The previous kubo cannot open a migrated repo, so an operator's repo is left to the operator.
 */
async function migrate(context: DaemonContext, ours: boolean): Promise<void> {
  const { folder, binary } = context;
  const path = join(folder, 'version');
  const version = existsSync(path) ? Number(readFileSync(path, 'utf8')) : Number.NaN;
  if (Number.isNaN(version)) return;
  const wanted = Number(await context.run(['version', '--repo'], { IPFS_PATH: folder }));
  // kubo itself reports a repo that is too new.
  if (!(version < wanted)) return;
  if (!ours) {
    const how = `IPFS_PATH=${folder} ${binary} repo migrate`;
    const what = `${folder} is a repo of version ${version}, and this kubo needs ${wanted}`;
    throw new CauseError('wrong-version', `${what}; to migrate it: ${how}`);
  }
  // No timeout. Most migrations are short, and a later start finds a long one finished.
  await runSynced(context, ['repo', 'migrate'], 0);
  await syncPath(path);
}

/** Throws `bad-config` if the agent could not probe a kubo with this configuration. */
function checkReachable(config: JsonObject, { folder, options }: DaemonContext): void {
  const api = valueAt(config, 'Addresses.API');
  if (firstPort(api) === null && firstSocketUrl(api) === null)
    throw new CauseError(
      'bad-config',
      `${folder} has no fixed TCP port in Addresses.API. Set daemons.ipfs.ports.rpc to give it one`,
    );
  if (needsCredentials(config) && typeof options.auth !== 'object')
    throw new CauseError(
      'bad-config',
      `${folder} has API.Authorizations: set daemons.ipfs.auth to a file with one of its secrets`,
    );
}

export function needsCredentials(config: JsonObject): boolean {
  const users = valueAt(config, 'API.Authorizations');
  return isObject(users) && Object.keys(users).length > 0;
}

async function replaceConfig(context: DaemonContext, current: JsonObject, next: JsonObject) {
  const { folder } = context;
  await keepCopy(folder);
  const file = join(folder, 'config.wanted');
  await writeDurably(file, JSON.stringify(next, withoutSecrets));
  await runSynced(context, ['config', 'replace', file]);
  rmSync(file);
  for (const [path, value] of leftoverPaths(current, next, readKuboConfig(folder) ?? {}))
    await runSynced(context, ['config', '--json', path, JSON.stringify(value)]);
}

/** Keeps the configuration that a network setting replaces, so that it can be taken back. */
async function keepBeforeNetwork(folder: string, current: JsonObject, ours: boolean) {
  if (existsSync(join(folder, beforeNetwork))) return;
  // Release 0.1.0 kept no such file. The oldest copy is the configuration that it found.
  const oldest = ours && isConfined(current) ? copiesIn(folder)[0] : undefined;
  const file = join(folder, beforeNetwork);
  if (readReplaced(folder).length === 0) await copyDurably(join(folder, oldest ?? 'config'), file);
  else await writeDurably(file, JSON.stringify(current));
}

/** The removed settings by which the operator has confined this kubo, and which therefore stay. */
function keptSettings(
  { folder, options }: DaemonHome,
  current: JsonObject,
  all: readonly Replaced[],
): Replaced[] {
  if (options.network !== undefined || options.privateNetwork !== undefined) return [];
  if (networkOf(current, existsSync(join(folder, 'swarm.key'))) === 'public') return [];
  const present = replacedBy(options, withoutSettings(current, all)).map(({ path }) => path.join());
  return all.filter(({ path }) => isOfNetwork(path) && !present.includes(path.join()));
}

/**
 * Creates the repo if needed and applies the desired configuration. `ours` is true if the agent
 * created the repo. Only then may unpinned blocks be collected, as an operator may need them.
 */
export async function prepareRepo(
  context: DaemonContext,
  role: Role,
  signal: AbortSignal,
  isStore = false,
): Promise<{ readonly ours: boolean }> {
  const { folder, options } = context;
  await makeHome(folder, {
    needs: ['config'],
    init: async (draft) => {
      await context.run(['init', '--profile', 'server'], { IPFS_PATH: draft });
      // A repo with data but no configuration belongs to an operator.
      if (!existsSync(join(folder, 'datastore_spec')))
        await writeDurably(join(draft, madeByAgent), markText);
    },
  });
  const ours = existsSync(join(folder, madeByAgent));
  await migrate(context, ours);
  signal.throwIfAborted();
  const current = readKuboConfig(folder);
  if (current === null)
    throw new CauseError('bad-config', `ipfs init created no config in ${folder}`);
  const { totalBytes } = await diskSpaceOf(folder);
  const confines = options.privateNetwork === true || options.network === 'local';
  const earlier = readReplaced(folder);
  const kept = keptSettings(context, current, earlier);
  const plain = withoutSettings(
    current,
    earlier.filter((one) => !kept.includes(one)),
  );
  if (confines) await keepBeforeNetwork(folder, plain, ours);
  const original = readKuboConfig(folder, beforeNetwork);
  const base = applied(plain, original ? [undoSettings(plain, original)] : []) as KuboConfig;
  const filters = addedFilters(plain) ?? [];
  const socket = (): string => {
    const path = socketPathOf(context.runFolder, 'rpc.sock');
    // A killed kubo leaves it behind. The caller has checked that none has the repo's lock.
    rmSync(path, { force: true });
    return path;
  };
  const how = { role, ours, isStore, filters, socket, diskBytes: totalBytes };
  const next = wantedConfig(base, context, how);
  checkReachable(next, context);
  const replaced = replacedBy(options, base);
  if (!isDeepStrictEqual(next, current)) {
    // Record both first, so that either can be undone after a crash.
    const both = new Map([...earlier, ...replaced].map((one) => [one.path.join(), one]));
    await writeReplaced(folder, [...both.values()]);
    await replaceConfig(context, current, next);
  }
  const stored = storedIn(readKuboConfig(folder) ?? {}, replaced);
  await writeReplaced(folder, [...stored, ...kept.map((one) => ({ ...one, isKept: true }))]);
  if (!confines) rmSync(join(folder, beforeNetwork), { force: true });
  return { ours };
}
