/**
 * Prepares kubo's repo and configuration. In a repo that an operator created, only the addresses
 * and the configured settings change. A repo that the agent created also gets the settings for the
 * node's role. Every change backs up the file and goes through `ipfs config replace`.
 */
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { statfs } from 'node:fs/promises';
import { BlockList } from 'node:net';
import os from 'node:os';
import { join } from 'node:path';
import { z } from 'zod';
import type { Ms } from '../../base/brand.ts';
import { errorText } from '../../base/error.ts';
import { networkedAddresses } from '../../base/network-cards.ts';
import { copyDurably, syncPath, writeDurably } from '../../system/durable-file.ts';
import { firstIssues } from '../../wire/decode-checked.ts';
import type { Role } from '../../wire/member.ts';
import type { DaemonContext } from '../api.ts';
import { CauseError } from '../cause.ts';
import { makeHome } from '../repo-init.ts';

type Json = z.infer<ReturnType<typeof z.json>>;
type JsonObject = { [name: string]: Json };

const copiesMax = 10;
const copyPrefix = 'config.before-bellwether-';
const mark = 'made-by-bellwether';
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

export function readKuboConfig(folder: string): KuboConfig | null {
  const path = join(folder, 'config');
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
 * kubo's default limit is 10 GB, and ipfs-cluster allocates no pin to a full repo. The agent's own
 * store keeps the same blocks on this disk, so kubo collects garbage before it fills half.
 */
const diskSettings = (diskBytes: number): JsonObject => ({
  'Datastore.StorageMax': `${diskBytes}B`,
  'Datastore.StorageGCWatermark': 40,
});

/** Without the ranges that hold an address of this machine. */
function withoutOwn(ranges: readonly string[]): string[] {
  const own = networkedAddresses(os.networkInterfaces());
  return ranges.filter((range) => {
    const [, ip, network, bits] = /^\/(ip[46])\/([^/]+)\/ipcidr\/(\d+)$/.exec(range) ?? [];
    if (network === undefined) return true;
    const held = new BlockList();
    held.addSubnet(network, Number(bits), ip === 'ip4' ? 'ipv4' : 'ipv6');
    return !own.some(({ address, family }) =>
      held.check(address, family === 'IPv4' ? 'ipv4' : 'ipv6'),
    );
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

/** Explicit values where kubo says `auto`: it refuses those in a private network and offline. */
const nothingAutomatic: JsonObject = {
  Bootstrap: [],
  'Routing.DelegatedRouters': [],
  'Ipns.DelegatedPublishers': [],
  'DNS.Resolvers': {},
  'AutoConf.Enabled': false,
  'AutoTLS.Enabled': false,
  'Swarm.AddrFilters': [],
  'Swarm.Transports.Network.QUIC': false,
  'Addresses.NoAnnounce': [],
};

/** Settings for a private network. Only TCP-based transports support the pre-shared key. */
function privateSettings(addresses: readonly string[], swarmPort: number): JsonObject {
  return {
    ...nothingAutomatic,
    'Routing.Type': 'dht',
    'Swarm.Transports.Network.WebTransport': false,
    'Swarm.Transports.Network.WebRTCDirect': false,
    'Addresses.Swarm': withSwarmPort(
      addresses.filter((address) => !address.includes('/udp/')),
      swarmPort,
    ),
  };
}

/** Settings that confine kubo to this machine. */
function localSettings(swarmPort: number): JsonObject {
  return {
    ...nothingAutomatic,
    'Routing.Type': 'none',
    'Discovery.MDNS.Enabled': false,
    'Swarm.DisableNatPortMap': true,
    'Swarm.RelayClient.Enabled': false,
    'Addresses.Swarm': [`/ip4/127.0.0.1/tcp/${swarmPort}`],
  };
}

/** Replaces the swarm port in the listen addresses. Addresses on other ports are unchanged. */
export function withSwarmPort(addresses: readonly string[], port: number): string[] {
  const first = /\/(?:tcp|udp)\/(\d+)/.exec(addresses[0] ?? '')?.[1];
  if (first === undefined || first === '0') return [...addresses];
  return addresses.map((address) =>
    address.replace(new RegExp(`/(tcp|udp)/${first}(?=/|$)`), `/$1/${port}`),
  );
}

const isObject = (value: Json | undefined): value is JsonObject =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** Merges objects recursively. An empty object replaces the existing value. */
function merge(config: JsonObject, change: JsonObject): JsonObject {
  const changed = Object.entries(change).map(([name, value]): [string, Json] => {
    const there = Object.hasOwn(config, name) ? config[name] : undefined;
    const adds = isObject(there) && isObject(value) && Object.keys(value).length > 0;
    return [name, adds ? merge(there, value) : value];
  });
  return { ...config, ...Object.fromEntries(changed) };
}

/** `{Swarm: {ConnMgr: {LowWater: 5}}}` for `Swarm.ConnMgr.LowWater`. */
function nested(path: string, value: Json): JsonObject {
  const dot = path.lastIndexOf('.');
  if (dot < 0) return { [path]: value };
  return nested(path.slice(0, dot), { [path.slice(dot + 1)]: value });
}

/** Returns the desired configuration for this start. Later settings override earlier ones. */
export function wantedConfig(
  current: KuboConfig,
  context: Pick<DaemonContext, 'options' | 'ports'>,
  /** `diskBytes` is the size of the disk that holds the repo, or 0 if unknown. */
  how: { readonly role: Role; readonly ours: boolean; readonly diskBytes: number },
): JsonObject {
  const { options, ports } = context;
  const { rpc = 5001, gateway = 8080, swarm = 4001 } = ports;
  const addresses = current.Addresses.Swarm ?? [];
  const wanted: readonly JsonObject[] = [
    how.ours ? { ...roleSettings(how.role), ...neighbourSettings(current) } : {},
    how.ours && how.diskBytes > 0 && !options.storageMax ? diskSettings(how.diskBytes) : {},
    { 'Addresses.Swarm': withSwarmPort(addresses, swarm) },
    options.privateNetwork ? privateSettings(addresses, swarm) : {},
    options.network === 'local' ? localSettings(swarm) : {},
    options.storageMax ? { 'Datastore.StorageMax': `${options.storageMax}B` } : {},
    options.settings ?? {},
    {
      'Addresses.API': `/ip4/127.0.0.1/tcp/${rpc}`,
      'Addresses.Gateway': `/ip4/127.0.0.1/tcp/${gateway}`,
    },
  ];
  const next = wanted
    .flatMap((settings) => Object.entries(settings))
    .reduce((config, [path, value]) => merge(config, nested(path, value)), current as JsonObject);
  // Without Datastore.Spec kubo cannot open the repo again, even to replace the configuration.
  const spec = isObject(next.Datastore) ? next.Datastore.Spec : undefined;
  if (current.Datastore.Spec && !(isObject(spec) && Object.keys(spec).length > 0))
    throw new CauseError(
      'bad-config',
      'daemons.ipfs.settings: they would remove Datastore.Spec. List only the values to change',
    );
  return next;
}

/** kubo keeps these itself and refuses to be given them: its own key, those of pinning services. */
const withoutSecrets = (name: string, value: Json): Json | undefined =>
  name === 'PrivKey' || (name === 'API' && isObject(value) && 'Key' in value) ? undefined : value;

async function keepCopy(folder: string): Promise<void> {
  const stamp = new Date().toISOString().replace(/[:.]/g, '-');
  await copyDurably(join(folder, 'config'), join(folder, `${copyPrefix}${stamp}`));
  const copies = readdirSync(folder).filter((name) => name.startsWith(copyPrefix));
  // Always keep the oldest copy, which is the operator's original.
  for (const name of copies.sort().slice(1, -(copiesMax - 1))) rmSync(join(folder, name));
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

/**
 * Creates the repo if needed and applies the desired configuration. `ours` is true if the agent
 * created the repo. Only then may unpinned blocks be collected, as an operator may need them.
 */
export async function prepareRepo(
  context: DaemonContext,
  role: Role,
  signal: AbortSignal,
): Promise<{ readonly ours: boolean }> {
  const { folder } = context;
  await makeHome(folder, {
    needs: ['config'],
    init: async (draft) => {
      await context.run(['init', '--profile', 'server'], { IPFS_PATH: draft });
      // A repo with data but no configuration belongs to an operator.
      if (!existsSync(join(folder, 'datastore_spec')))
        await writeDurably(join(draft, mark), markText);
    },
  });
  const ours = existsSync(join(folder, mark));
  await migrate(context, ours);
  signal.throwIfAborted();
  const current = readKuboConfig(folder);
  if (current === null)
    throw new CauseError('bad-config', `ipfs init created no config in ${folder}`);
  const { blocks, bsize } = await statfs(folder);
  const next = wantedConfig(current, context, { role, ours, diskBytes: blocks * bsize });
  if (JSON.stringify(next) === JSON.stringify(current)) return { ours };
  await keepCopy(folder);
  const file = join(folder, 'config.wanted');
  await writeDurably(file, JSON.stringify(next, withoutSecrets));
  await runSynced(context, ['config', 'replace', file]);
  rmSync(file);
  return { ours };
}
