/**
 * The adapter for ipfs-cluster-follow, a peer that replicates the trusted peers' pinset and cannot
 * change it. It loads its configuration from a URL at every start: this node's HTTP API for the
 * federation, or the configured URL for a foreign cluster. Its API is moved from a socket to a
 * port. It counts as connected if the leader's service (without one, any trusted peer) is among its
 * peers and has a valid ping metric.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { rename, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { copyDurably, writeDurably } from '#base/system/durable-file.ts';
import { listenAddresses } from '#base/tcp-address.ts';
import { plural } from '#base/words.ts';
import {
  type DaemonAdapter,
  type DaemonContext,
  type Finding,
  type Launch,
  outdatedEverywhere,
} from '../api.ts';
import { CauseError } from '../cause.ts';
import type { DaemonClient, Endpoint } from '../daemon-client.ts';
import { restAfterListing } from '../listing-pace.ts';
import { createComparison, createDivergenceWatch } from './divergence.ts';
import { type Federation, federationName, peerAddresses, trustedPeers } from './federation.ts';
import { readSource, sourceToCome, writeSource } from './follow-source.ts';
import { type Foreign, foreignCluster, peerIdOf } from './foreign.ts';
import type { ForeignPeers } from './foreign-peers.ts';
import {
  apiOf,
  checkRoom,
  classifyCluster,
  identityIn,
  ignoredSettings,
  kuboMultiaddr,
  kuboProblems,
  kuboSetting,
  loopback,
  makeFollowHome,
  ownSettings,
  queueSettings,
  removeStaleSocket,
  restSettings,
} from './home.ts';
import { isAgentsHome } from './ownership.ts';
import { watchPeerPins } from './peer-pins.ts';
import { createPinProbe } from './pin-probe.ts';
import { pingingPeers } from './rest.ts';
import { rebroadcast } from './template.ts';

export interface ClusterFollowDeps {
  readonly federation: Federation;
  readonly foreignPeers: ForeignPeers;
  readonly swarmHost: string;
  readonly kuboEndpoint?: () => Endpoint | null;
  readonly wallMs: () => number;
}

/** The folder of one followed cluster, below the folder of them all. */
const homeOf = (context: Pick<DaemonContext, 'folder'>, name: string): string =>
  join(context.folder, name);
const datastoreIn = (home: string): string => join(home, 'pebble');
const socketIn = (home: string): string => join(home, 'api-socket');

const at = 'daemons.ipfs_cluster_follow';

/** Release 0.1.0 marked no folder, but only the agent uses its own template as the source. */
function isUsers(context: DaemonContext, name: string): boolean {
  const home = homeOf(context, name);
  if (isAgentsHome(home, context) || !existsSync(join(home, 'service.json'))) return false;
  return !/^https?:\/\/bellwether:.*\/v1\/federation\/service\.json$/.test(readSource(home) ?? '');
}

/** Refuses to follow the federation in place of a cluster that a user follows in this folder. */
function checkNoneReplaced(context: DaemonContext): void {
  const { folder } = context;
  if (!existsSync(folder) || existsSync(homeOf(context, federationName))) return;
  const other = readdirSync(folder).find((name) => isUsers(context, name));
  if (other !== undefined)
    throw new CauseError(
      'bad-config',
      `${folder} follows the cluster '${other}'. To keep following it, set ${at}.follow; ` +
        `to follow the agents' cluster instead, set ${at}.takeOver: true`,
    );
}

/** Makes the folder with the daemon's own `init`; a changed source keeps identity and pins. */
async function initialise(context: DaemonContext, name: string, url: string): Promise<string> {
  const home = homeOf(context, name);
  const service = join(home, 'service.json');
  const keepsSource = isUsers(context, name);
  await makeFollowHome(home, context.run);
  const source = readSource(home);
  if (keepsSource && source !== null && source !== url)
    throw new CauseError(
      'bad-config',
      `${service} follows another URL, so the agent leaves it alone. Set ${at}.follow.initUrl ` +
        `to its source, or set ${at}.takeOver: true to replace it`,
    );
  if (source !== null && source !== url) {
    if (source !== sourceToCome) await copyDurably(service, `${service}.before`);
    await writeSource(home, url);
  }
  // Rewrite it with owner-only access. Another user's file can be replaced but not chmodded.
  await writeDurably(service, readFileSync(service, 'utf8'));
  const peerId = identityIn(home);
  if (peerId === null) throw new CauseError('bad-config', `init created no identity in ${home}`);
  return peerId;
}

/** The cluster that this node's agent belongs to. */
async function followOwn(
  { federation }: ClusterFollowDeps,
  context: DaemonContext,
  signal: AbortSignal,
): Promise<{ name: string; peerId: string; env: Record<string, string> }> {
  const name = federationName;
  checkNoneReplaced(context);
  const peerId = await initialise(context, name, federation.templateUrl());
  const own = { kind: 'ipfs_cluster_follow', peerId, port: context.ports.cluster ?? 0 } as const;
  const view = await federation.announce(own, signal);
  return {
    name,
    peerId,
    env: {
      CLUSTER_PEERADDRESSES: peerAddresses(view, peerId).join(','),
      CLUSTER_CRDT_TRUSTEDPEERS: trustedPeers(view).join(','),
      CLUSTER_CRDT_REBROADCASTINTERVAL: rebroadcast,
      CLUSTER_MONITORPINGINTERVAL: '2s',
      ...queueSettings(context),
    },
  };
}

async function followForeign(
  { federation, foreignPeers }: ClusterFollowDeps,
  context: DaemonContext,
  foreign: Foreign,
  signal: AbortSignal,
) {
  const url = foreign.initUrl ?? federation.templateUrl();
  const peerId = await initialise(context, foreign.clusterName, url);
  const addresses = (await foreignPeers.resolve(foreign, signal)).join(',');
  const env: Record<string, string> = addresses === '' ? {} : { CLUSTER_PEERADDRESSES: addresses };
  return { name: foreign.clusterName, peerId, env };
}

/** The old pinset is kept. It may be the last record of pins that the services have lost. */
async function setDatastoreAside(home: string): Promise<void> {
  const datastore = datastoreIn(home);
  if (!existsSync(datastore)) return;
  await rm(`${datastore}.before`, { recursive: true, force: true });
  await rename(datastore, `${datastore}.before`);
}

const divergedProblem = (cid: string): Finding['problems'][number] => ({
  code: outdatedEverywhere,
  text: `its pinset needs a new start, because it keeps differing from the leader's about ${cid}`,
});

export function createClusterFollowAdapter(deps: ClusterFollowDeps): DaemonAdapter {
  const { federation, foreignPeers, swarmHost } = deps;
  const pins = watchPeerPins(deps.kuboEndpoint);
  /** The two lists have differed, so the leader should not rely on its own either. */
  let isDoubted = false;
  const wanted = createPinProbe(
    (_, ...how) => federation.expectedPins(...how, isDoubted),
    (now, before) => (now !== null && now.size === before?.size ? restAfterListing(now.size) : 0),
  );
  let foreign: Foreign | null = null;
  let lastSynced: string | null = null;
  const compare = createComparison();
  const divergedPinOf = createDivergenceWatch();
  let divergedPin: string | null = null;

  const nameFor = (context: Pick<DaemonContext, 'options'>): string =>
    foreignCluster(context.options)?.clusterName ?? federationName;

  async function prepare(context: DaemonContext, signal: AbortSignal): Promise<Launch> {
    foreign = foreignCluster(context.options);
    await checkRoom(context.folder);
    const followed = foreign
      ? await followForeign(deps, context, foreign, signal)
      : await followOwn(deps, context, signal);
    const { name, env } = followed;
    if (divergedPin !== null) await setDatastoreAside(homeOf(context, name));
    divergedPin = divergedPinOf([], 0, performance.now());
    await removeStaleSocket(socketIn(homeOf(context, name)));
    const swarm = {
      CLUSTER_LISTENMULTIADDRESS: listenAddresses(swarmHost, context.ports.cluster ?? 0).join(),
      CLUSTER_MDNSINTERVAL: '0s',
    };
    const keepsSwarm =
      foreign !== null && isUsers(context, name) && context.options.ports?.cluster === undefined;
    return {
      args: ['--config', context.folder, name, 'run'],
      syncsOutput: true,
      env: {
        CLUSTER_PEERNAME: federation.peerName,
        ...(keepsSwarm ? {} : swarm),
        CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS: loopback(context.ports.api ?? 0),
        [kuboSetting]: kuboMultiaddr(context),
        CLUSTER_IPFSHTTP_CONNECTSWARMSDELAY: '5s',
        ...(await restSettings(context)),
        ...env,
        ...ownSettings(context),
      },
    };
  }

  /** The peers whose ping counts: the leader's service or, without one, all trusted peers. */
  function sources(): string[] {
    if (foreign !== null)
      return foreignPeers.addresses(foreign).flatMap((at) => peerIdOf(at) ?? []);
    const leader = federation.leaderService();
    return leader === null ? trusted() : [leader];
  }

  function trusted(): string[] {
    const view = foreign === null ? federation.view() : null;
    return view === null ? [] : trustedPeers(view);
  }

  async function check(
    client: DaemonClient,
    signal: AbortSignal,
    context: DaemonContext | null,
  ): Promise<Finding> {
    const expected = context === null ? null : identityIn(homeOf(context, nameFor(context)));
    const id = await pins.identify(client, expected, signal);
    const pinging = await pingingPeers(client, signal);
    const seen = (peer: string): boolean => id.cluster_peers.includes(peer) && pinging.has(peer);
    const from = sources();
    const others = id.cluster_peers.filter((peer) => peer !== id.id);
    const connected = from.length === 0 ? others.some(seen) : from.some(seen);
    const [listed, expectedHere] = await Promise.all([
      pins.probe(client, id),
      foreign === null ? wanted.probe(client, id.id) : null,
    ]);
    const { states, counts } = listed;
    const target = expectedHere?.problems.length === 0 ? expectedHere.pins : null;
    const compared = target && states && compare({ wanted: target, states });
    const missing = compared?.missing ?? null;
    isDoubted = compared !== null && compared.unheard + compared.contradicted.length > 0;
    // Either list may be the older one.
    if (missing || isDoubted) for (const list of [pins, wanted]) list.hurry();
    const isOwn = context !== null && existsSync(datastoreIn(homeOf(context, federationName)));
    const contradicted = isOwn && connected && listed.isListed ? compared?.contradicted : [];
    divergedPin = divergedPinOf(contradicted ?? [], states?.size ?? 0, performance.now());
    const inSync = connected && missing === 0 && listed.isListed;
    if (inSync) lastSynced = new Date(deps.wallMs()).toISOString();
    const held = counts.find(([state]) => state === 'pinned')?.[1] ?? 0;
    const pinned = target === null || missing === null ? held : target.size - missing;
    return {
      ready: true,
      version: id.version,
      detail:
        `ipfs-cluster-follow ${id.version}, ${connected ? 'connected' : 'disconnected'}, ` +
        `${plural(id.cluster_peers.length, 'peer')}, ` +
        (states === null
          ? 'pins not listed yet'
          : `${held} of ${plural(states.size, 'pin')} pinned here${listed.ageText}`),
      progress: null,
      facts: {
        peer_id: id.id,
        addresses: (id.addresses ?? []).join(' '),
        cluster_name: foreign?.clusterName ?? (context === null ? null : federationName),
        peer_count: id.cluster_peers.length,
        cluster_peers: id.cluster_peers.join(' '),
        trusted_peers: from.join(' '),
        bootstrap_peer: from[0] ?? null,
        leader_connected: connected,
        pin_count: states?.size ?? null,
        pinset_expected: target?.size ?? null,
        pinset_pinned: pinned,
        pinset_missing: missing,
        pinset_in_sync: inSync,
        pinset_last_synced: lastSynced,
        ...listed.facts,
      },
      problems: [
        // While the leader's service restarts, any other trusted peer keeps it up to date.
        ...(connected || trusted().some(seen)
          ? []
          : [{ code: 'leader-disconnected', text: 'no trusted peer is connected' }]),
        ...listed.problems,
        ...(divergedPin === null ? [] : [divergedProblem(divergedPin)]),
        ...kuboProblems(id.ipfs, context),
        ...(foreign === null ? [] : foreignPeers.silent()).map((text) => ({
          code: 'bootstrap-peer-silent',
          text,
        })),
      ],
    };
  }

  return {
    type: 'ipfs_cluster_follow',
    title: 'ipfs-cluster-follow',
    binaries: ['ipfs-cluster-follow'],
    needs: ['ipfs'],
    ports: { api: 9097, cluster: 9196 },
    closedPorts: ({ options }) => (options.auth === 'none' ? null : []),
    api: 'api',
    checkMsMax: 5000,
    // The follower's answers depend on kubo, so a hung kubo must be detected first.
    timeouts: { silentMs: 15_000 },
    matches: ([program = '', ...args]) =>
      basename(program) === 'ipfs-cluster-follow' && args.at(-1) === 'run',
    prepare,
    ignoredSettings,
    endpoint: (context) => {
      foreign = foreignCluster(context.options); // also when an earlier agent started it
      return apiOf(context);
    },
    check,
    shutdown: null,
    classify: classifyCluster,
    // A follower takes no lock of its own, but its datastore does.
    lockFile: (context) => join(datastoreIn(homeOf(context, nameFor(context))), 'LOCK'),
    sockets: (context) => [socketIn(homeOf(context, nameFor(context)))],
  };
}
