/**
 * The adapter for kubo (`ipfs daemon`). Every probe checks the peer id, so another node's API on
 * the same port is never mistaken for ours. Repo size and pins are counted in the background at
 * most once a minute, because counting walks the whole repo.
 */

import { hash } from 'node:crypto';
import { existsSync, readFileSync, realpathSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { asAgentError, errorText, systemCode } from '#base/error.ts';
import { withDeadline } from '#base/system/deadline.ts';
import { freeBytesOf } from '#base/system/disk-space.ts';
import { writeDurably } from '#base/system/durable-file.ts';
import type { Role } from '#base/wire/cluster/member.ts';
import { repositoryLost } from '#base/wire/fleet/daemon-repository.ts';
import { plural } from '#base/words.ts';
import {
  type DaemonAdapter,
  type DaemonContext,
  type Finding,
  outdatedEverywhere,
} from '../api.ts';
import { managedEndpoint, refusalFinding } from '../authorization.ts';
import { CauseError, causeInText } from '../cause.ts';
import type { DaemonClient } from '../daemon-client.ts';
import { firstSocketUrl, firstUrl, socketOf } from '../listen-address.ts';
import { restAfterListing } from '../listing-pace.ts';
import { isHeld } from '../lock-file.ts';
import { unusedPorts } from '../private-access.ts';
import { openersOf } from '../proc.ts';
import { madeByAgent } from '../repo-init.ts';
import type { Cause } from '../supervise/api.ts';
import type { Timings } from '../timings.ts';
import { keptConfinement, keyNoteName } from './confinement.ts';
import { externalNetworkOf } from './external-network.ts';
import {
  closedPorts,
  keptPorts,
  lacksHashOnRead,
  prepareRepo,
  readKuboConfig,
} from './kubo-config.ts';
import { isOnThisMachine, type KuboNetwork, networkOf } from './kubo-network.ts';
import { damageIn, mendConfig } from './kubo-repair.ts';
import {
  askToShutDown,
  type KuboProbe,
  type KuboStock,
  probeKubo,
  repoStat,
  takeStock,
} from './kubo-rpc.ts';
import { ignoredSettings } from './kubo-settings.ts';
import { createKuboWrites, type KuboWrites } from './kubo-writes.ts';

const trafficEveryMs = 3000;
const networkEveryMs = 15_000;
const stockEveryMs = 60_000;
const stockMsMax = 45_000;
/** The pause after a count is at least this multiple of its duration. */
const pauseFactor = 9;
/** Above this fraction of StorageMax, new pins may not fit. */
const fullShare = 0.95;

const knownTexts: readonly (readonly [RegExp, Cause])[] = [
  [/someone else has the lock|lock.*already (locked|held)/i, 'repo-locked'],
  [/migrat|lower than your repos|fs-repo.*version/i, 'wrong-version'],
  [/failure to decode config|invalid config|unmarshal|config.*(invalid|failed)/i, 'bad-config'],
  [/'auto' (placeholder|is used)|AutoConf/, 'bad-config'],
];

interface Counted extends KuboStock {
  readonly atMs: number;
}

/** An empty file, which older versions could leave after a power cut, counts as absent. */
const textIn = (file: string): string | null =>
  (existsSync(file) && readFileSync(file, 'utf8').trim()) || null;
const hashOf = (key: string): string => hash('sha256', key, 'hex');

/**
 * Manages `swarm.key` in a kubo repo. The agent writes the cluster's network key there, replaces it
 * after a rotation and removes it when the private network is disabled. It never touches a key that
 * it did not write. A file beside the key records the hashes of the keys that it wrote. `cluster`
 * is the text of the cluster's key file. `wanted` enables the private network.
 */
export async function setSwarmKey(folder: string, cluster: string, wanted: boolean): Promise<void> {
  const file = join(folder, 'swarm.key');
  const note = join(folder, keyNoteName);
  const key = cluster.trim();
  const there = textIn(file);
  const written = textIn(note)?.split('\n') ?? [];
  const ours = there === null || written.includes(hashOf(there));
  if (!wanted) {
    if (ours) rmSync(file, { force: true });
    rmSync(note, { force: true });
    return;
  }
  if (!ours && there !== key)
    throw new CauseError(
      'bad-config',
      `${file} is not the cluster's network key; remove it or set privateNetwork to false`,
    );
  // Record both hashes first, so that either key is recognized as ours after a crash.
  const hashes = [...new Set([there ?? key, key])].map(hashOf).join('\n');
  if (written.join('\n') !== hashes) await writeDurably(note, `${hashes}\n`);
  if (there !== key) await writeDurably(file, cluster);
}

/** Whether the cluster's key has changed since this kubo started and read its own. */
export const hasOldKey = (folder: string, cluster: string): boolean =>
  textIn(join(folder, 'swarm.key')) !== cluster.trim();

/**
 * Removes stale `files` from a repo unless its lock is held. The repo may be shared with another
 * container or user, where pids and /proc prove nothing, so the kernel's lock is tested directly.
 * The lock file always stays: a live owner's lock is on that inode, and a dead owner's file blocks
 * nothing. Throws `repo-locked` if a process holds `lock`.
 */
export async function removeStale(
  lock: string,
  files: readonly string[],
  openers: typeof openersOf = openersOf,
): Promise<void> {
  if (isHeld(lock)) {
    const [owner] = await openers(realpathSync(lock));
    const who =
      owner === undefined
        ? 'a process that can not be seen from here: another container, machine or user'
        : `pid ${owner.pid} (${owner.argv.join(' ').slice(0, 200)})`;
    throw new CauseError('repo-locked', `${lock} is held by ${who}`);
  }
  for (const path of files) rmSync(path, { force: true });
}

/** A large repo is walked again only after a rest. Its size is cheap to ask for. */
async function countOrKeep(client: DaemonClient, last: Counted | null, signal: AbortSignal) {
  const atMs = Date.now();
  if (last !== null && Math.abs(atMs - last.atMs) < restAfterListing(last.pins)) {
    const { RepoSize: repoBytes, StorageMax: storageMax } = await repoStat(client, signal);
    return { ...last, repoBytes, storageMax };
  }
  return { ...(await takeStock(client, signal)), atMs };
}

/** Counts the pins and size of one repo in the background of the probes. */
function createStock() {
  let stock: Counted | null = null;
  let error: string | null = null;
  let nextMs = 0;
  let counting = false;
  return {
    now: () => ({ stock, error }),
    /** A count that a stop has cut off says nothing about the next process. */
    retry: (): void => {
      if (error !== null) [error, nextMs] = [null, 0];
    },
    countAside: (client: DaemonClient): void => {
      if (counting || performance.now() < nextMs) return;
      counting = true;
      const begunMs = performance.now();
      withDeadline(stockMsMax, 'counting the repo', (signal) => countOrKeep(client, stock, signal))
        .then(
          (counted) => {
            stock = counted;
            error = null;
          },
          (thrown: unknown) => {
            error = errorText(thrown);
          },
        )
        .finally(() => {
          counting = false;
          const endMs = performance.now();
          nextMs = endMs + Math.max(stockEveryMs, (endMs - begunMs) * pauseFactor);
        });
    },
  };
}

/** Reads what the probes need to know from a managed kubo's repo. */
function readRepo({ folder, options }: DaemonContext) {
  const { network, privateNetwork } = { ...options, ...keptConfinement(folder, options) };
  const hasKey = existsSync(join(folder, 'swarm.key'));
  const config = readKuboConfig(folder);
  const spec = JSON.stringify(config?.Datastore.Spec ?? '');
  const isAgents = existsSync(join(folder, madeByAgent));
  return {
    peerId: config?.Identity.PeerID ?? null,
    isAgents,
    readsUnchecked: isAgents && config !== null && lacksHashOnRead(config, options),
    datastore:
      ['pebbleds', 'badgerds', 'flatfs', 'levelds'].find((kind) => spec.includes(kind)) ?? null,
    api: firstUrl(config?.Addresses.API) ?? firstSocketUrl(config?.Addresses.API),
    gateway: firstUrl(config?.Addresses.Gateway),
    network: config && networkOf(config, hasKey),
    /** Where it is once it has a peer on another machine. */
    outerNetwork: hasKey ? 'private' : 'public',
    isLocal: network === 'local',
    // One that has outlived an agent of release 0.7 gets its key at its next start.
    isPrivate: privateNetwork === true && (hasKey || existsSync(join(folder, keyNoteName))),
  };
}

const outsidePeerProblem = (address: string): Finding['problems'][number] => ({
  code: 'outside-peer',
  text:
    `its network is local, but a peer at ${address.slice(0, 100)} can read its content; ` +
    'run `bellwether daemon restart ipfs`',
});

/** Only a kubo that has outlived an agent of an earlier release has this problem. */
const uncheckedProblem: Finding['problems'][number] = {
  code: outdatedEverywhere,
  text: 'it was started without Datastore.HashOnRead',
};

function findingOf(
  probe: KuboProbe,
  counted: { stock: Counted | null; error: string | null },
  fixed: Finding['facts'],
): Finding {
  const { stock, error } = counted;
  const problems: { code: string; text: string }[] = [];
  if (stock !== null && stock.repoBytes > stock.storageMax * fullShare)
    problems.push({
      code: 'repo-nearly-full',
      text: `the repo holds ${stock.repoBytes} of ${stock.storageMax} bytes`,
    });
  if (error !== null) problems.push({ code: 'repo-not-counted', text: error });
  const ageS = stock && Math.max(0, Math.round((Date.now() - stock.atMs) / 1000));
  const pins =
    stock === null ? 'pins not counted yet' : `${plural(stock.pins, 'pin')} ${ageS} s ago`;
  const peers = probe.peers === null ? 'unknown peers' : plural(probe.peers, 'peer');
  return {
    ready: true,
    version: probe.version,
    detail: `kubo ${probe.version}, ${peers}, ${pins}`,
    progress: null,
    facts: {
      ...fixed,
      version: probe.version,
      peer_id: probe.peerId,
      peer_count: probe.peers,
      bandwidth_in: probe.bytesIn,
      bandwidth_out: probe.bytesOut,
      repo_size: stock?.repoBytes ?? null,
      repo_objects: stock?.objects ?? null,
      storage_max: stock?.storageMax ?? null,
      pins_count: stock?.pins ?? null,
      counted_at: stock && new Date(stock.atMs).toISOString(),
      counted_seconds_ago: ageS,
    },
    problems,
  };
}

export interface KuboDeps {
  readonly role: Role;
  /** Whether this node's copies are stored in kubo. */
  readonly kuboIsStore?: boolean;
  readonly kuboWrites?: KuboWrites;
  /** The times of the content engine's calls. */
  readonly kuboCalls?: Timings;
  /** The text of the cluster's network key file; null if this node has no key yet. */
  readonly networkKey: () => Promise<string | null>;
}

/** Throws if the repo is gone: kubo goes on answering then, although it can store nothing. */
const roomInRepository = (folder: string): Promise<number> =>
  freeBytesOf(join(folder, 'config')).catch((thrown: unknown) => {
    if (systemCode(thrown) === 'ENOENT') throw new Error(`${repositoryLost} from ${folder}`);
    return Number.POSITIVE_INFINITY;
  });

export function createKubo(deps: KuboDeps): DaemonAdapter {
  const { role, kuboIsStore = false, networkKey, kuboWrites = createKuboWrites() } = deps;
  const stock = createStock();
  let bytesIn = 0;
  /** Read from the configuration once per context. It does not change while the daemon runs. */
  let known: (ReturnType<typeof readRepo> & { context: DaemonContext }) | null = null;
  let traffic: { context: DaemonContext; probe: KuboProbe; dueMs: number } | null = null;
  let external: { network: KuboNetwork | null; dueMs: number } | null = null;

  /** The first probe has it, so that no copy goes to a kubo before its network is known. */
  async function networkOfExternal(client: DaemonClient, signal: AbortSignal) {
    if (external === null || performance.now() >= external.dueMs) {
      const network = await externalNetworkOf(client, signal);
      external = { network, dueMs: performance.now() + networkEveryMs };
    }
    return external.network;
  }

  /** Once a managed kubo has peers, they and its counters are read only every few seconds. */
  async function ask(
    client: DaemonClient,
    signal: AbortSignal,
    context: DaemonContext | null,
  ): Promise<KuboProbe> {
    if (traffic?.context === context && performance.now() < traffic.dueMs)
      return probeKubo(client, signal, traffic.probe);
    const probe = await probeKubo(client, signal);
    if (context !== null && probe.peers)
      traffic = { context, probe, dueMs: performance.now() + trafficEveryMs };
    return probe;
  }

  function knownOf(context: DaemonContext | null) {
    if (context === null) return null;
    if (known?.context !== context) known = { ...readRepo(context), context };
    return known;
  }

  /** An operator's repo may bind the API to another address than loopback. */
  function apiUrl(context: DaemonContext): string {
    const { rpc } = context.ports;
    const usual = `http://127.0.0.1:${rpc ?? 0}`;
    try {
      const url = knownOf(context)?.api ?? usual;
      return rpc === undefined || socketOf(url) !== null || url.endsWith(`:${rpc}`) ? url : usual;
    } catch {
      // The probe reports the unreadable configuration.
      return usual;
    }
  }

  /** An unusable key file affects only kubo's next start, so it does not fail the probe. */
  async function keyProblem({
    folder,
  }: DaemonContext): Promise<Finding['problems'][number] | null> {
    try {
      const key = await networkKey();
      if (key === null || !hasOldKey(folder, key)) return null;
      const text = 'the network key was rotated, and this kubo still uses the previous key';
      return { code: outdatedEverywhere, text };
    } catch (thrown) {
      return {
        code: 'no-network-key',
        text: `it can't start again: ${asAgentError(thrown).message}`,
      };
    }
  }

  async function check(
    client: DaemonClient,
    signal: AbortSignal,
    context: DaemonContext | null,
  ): Promise<Finding> {
    const freeBytes = context && (await roomInRepository(context.folder));
    const probe = await ask(client, signal, context).catch((thrown: unknown) => {
      // This is how the restart of an external kubo shows.
      if (errorText(thrown).includes('ECONNREFUSED')) kuboWrites.note(null);
      external = null;
      throw thrown;
    });
    // A restart between two probes shows only in the counters.
    if (probe.bytesIn !== null && probe.bytesIn < bytesIn) kuboWrites.note(null);
    bytesIn = probe.bytesIn ?? bytesIn;
    const own = knownOf(context);
    if (own !== null && own.peerId !== probe.peerId)
      throw new Error(`${client.url} answers as ${probe.peerId}, but our kubo is ${own.peerId}`);
    stock.countAside(client);
    const outside = own?.isLocal
      ? probe.peerAddresses.find((one) => !isOnThisMachine(one))
      : undefined;
    const ownNetwork = outside === undefined ? own?.network : own?.outerNetwork;
    const network = own === null ? await networkOfExternal(client, signal) : ownNetwork;
    const callMs = deps.kuboCalls?.typicalMs() ?? null;
    const found = findingOf(probe, stock.now(), {
      api_address: client.url,
      gateway_address: own?.gateway ?? null,
      network: network ?? null,
      datastore_type: own?.datastore ?? null,
      agents_repo: own?.isAgents ?? false,
      config_profile: context === null ? null : 'server',
      private_network: own?.isPrivate ?? null,
      ...(callMs !== null && { call_ms: callMs }),
    });
    const problems = [
      outside === undefined ? null : outsidePeerProblem(outside),
      kuboWrites.problem(client, freeBytes),
      ...found.problems,
      own?.readsUnchecked ? uncheckedProblem : null,
      own?.isPrivate ? await keyProblem(own.context) : null,
    ];
    return { ...found, problems: problems.filter((problem) => problem !== null) };
  }

  return {
    type: 'ipfs',
    title: 'kubo',
    binaries: ['ipfs'],
    needs: [],
    ports: { rpc: 5001, gateway: 8080, swarm: 4001 },
    keptPorts,
    closedPorts,
    udpPorts: ['swarm'],
    api: 'rpc',
    checkMsMax: 3000,
    noticeMs: kuboIsStore ? 750 : 0,
    // A script shows its interpreter first.
    matches: ([program = '', second = '', ...args]) =>
      (basename(program) === 'ipfs' && [second, ...args].includes('daemon')) ||
      (basename(second) === 'ipfs' && args.includes('daemon')),
    mend: mendConfig,
    identityIn: (folder) => readKuboConfig(folder)?.Identity.PeerID ?? null,
    prepare: async (context, signal) => {
      stock.retry();
      deps.kuboCalls?.reset();
      kuboWrites.note(null);
      const { folder } = context;
      await removeStale(join(folder, 'repo.lock'), [join(folder, 'api'), join(folder, 'gateway')]);
      const options = { ...context.options, ...keptConfinement(folder, context.options) };
      const { ours } = await prepareRepo({ ...context, options }, role, signal, kuboIsStore);
      const isPrivate = options.privateNetwork === true;
      const key = await networkKey();
      if (key !== null) await setSwarmKey(folder, key, isPrivate);
      else if (isPrivate)
        throw new CauseError('dependency-down', 'privateNetwork: this node has no network key yet');
      // kubo's own schedule would delete blocks that the engine has not pinned yet.
      const collects = ours && !kuboIsStore;
      return {
        args: ['daemon', ...(collects ? ['--enable-gc'] : []), `--migrate=${ours}`],
        env: {
          IPFS_PATH: folder,
          IPFS_TELEMETRY: 'off',
          // kubo then refuses to start without the key, so it never joins the public network.
          ...(isPrivate ? { LIBP2P_FORCE_PNET: '1' } : {}),
        },
      };
    },
    ignoredSettings: (home) => [
      ...ignoredSettings(home, readKuboConfig(home.folder) ?? {}),
      ...unusedPorts(home, closedPorts(home)),
    ],
    endpoint: (context) => managedEndpoint(apiUrl(context), context.options),
    check: (client, signal, context) =>
      check(client, signal, context).catch((thrown: unknown) =>
        refusalFinding(thrown, 'ipfs', knownOf(context)?.peerId ?? null),
      ),
    shutdown: askToShutDown,
    classify: ({ logTail }) =>
      // A system error in the last lines outranks a warning that kubo logged on its way there.
      causeInText(logTail.trimEnd().split('\n').slice(-3).join('\n')) ??
      knownTexts.find(([pattern]) => pattern.test(logTail))?.[1] ??
      null,
    damageIn,
    lockFile: ({ folder }) => join(folder, 'repo.lock'),
    sockets: ({ folder }) => [join(folder, 'api')],
  };
}
