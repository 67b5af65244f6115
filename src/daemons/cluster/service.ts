/**
 * The adapter for ipfs-cluster-service, the peer that may change the pinset. Its own `init` creates
 * its folder. Secret, peers and trusted peers come from the replicated catalog and are passed by
 * environment at every start, so a restart applies any change. Its pinning API is moved off the
 * follower's port.
 */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { listenAddresses } from '#base/tcp-address.ts';
import { plural } from '#base/words.ts';
import type { DaemonAdapter, DaemonContext, DaemonHome, Finding, Launch } from '../api.ts';
import { refusalFinding } from '../authorization.ts';
import { CauseError } from '../cause.ts';
import type { DaemonClient, Endpoint } from '../daemon-client.ts';
import { ensureCredentials, socketPathOf, unusedPorts } from '../private-access.ts';
import { type Federation, federationName, peerAddresses, trustedPeers } from './federation.ts';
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
  makeServiceHome,
  ownSettings,
  queueSettings,
  readServiceFile,
  removeStaleSocket,
  restSettings,
} from './home.ts';
import { checkServiceHome } from './ownership.ts';
import { watchPeerPins } from './peer-pins.ts';
import { isServiceCommand } from './service-process.ts';
import { metricTtl, rebroadcast } from './template.ts';

export interface ClusterServiceDeps {
  readonly federation: Federation;
  /** Host that its swarm listens on: 0.0.0.0, ::, or one address. */
  readonly swarmHost: string;
  readonly kuboEndpoint?: () => Endpoint | null;
}

const socketIn = (folder: string): string => join(folder, 'api-socket');

const closedPorts = ({ options }: DaemonHome): string[] | null =>
  options.auth === 'none' ? null : ['proxy'];

/** The proxy takes no credentials, and only a file can turn it off. So it gets a closed socket. */
async function apiSettings(context: DaemonContext): Promise<Record<string, string>> {
  const { folder, runFolder, ports } = context;
  if (closedPorts(context) === null)
    return { CLUSTER_IPFSPROXY_LISTENMULTIADDRESS: loopback(ports.proxy ?? 0) };
  const socket = socketPathOf(runFolder, 'proxy.sock');
  await rm(socket, { force: true });
  return {
    CLUSTER_IPFSPROXY_LISTENMULTIADDRESS: `/unix${socket}`,
    ...(await restSettings(context)),
    ...(!readServiceFile(folder)?.pinningNeedsPassword && {
      CLUSTER_PINSVCAPI_BASICAUTHCREDENTIALS: await ensureCredentials(folder),
    }),
  };
}

export function createClusterServiceAdapter(deps: ClusterServiceDeps): DaemonAdapter {
  const { federation, swarmHost } = deps;
  const pins = watchPeerPins(deps.kuboEndpoint);
  /** The peer id is read once for each start. */
  let known: { readonly context: DaemonContext | null; readonly id: string | null } | null = null;

  async function prepare(context: DaemonContext, signal: AbortSignal): Promise<Launch> {
    const { folder, ports } = context;
    await checkServiceHome(context, federation, signal);
    await checkRoom(folder);
    await removeStaleSocket(socketIn(folder));
    await makeServiceHome(folder, context.run);
    const peerId = identityIn(folder);
    if (peerId === null)
      throw new CauseError('bad-config', `init created no identity in ${folder}`);
    const own = { kind: 'ipfs_cluster_service', peerId, port: ports.cluster ?? 0 } as const;
    const view = await federation.announce(own, signal);
    const kubo = kuboMultiaddr(context);
    return {
      args: ['daemon'],
      // Only its output shows which of kubo's pins it has made (kubo-changes.ts).
      syncsOutput: true,
      env: {
        // A line for each of the agent's probes would cost a sync, and displace that evidence.
        IPFS_CLUSTER_LOG_LEVEL: process.env.IPFS_CLUSTER_LOG_LEVEL ?? 'info,restapilog:error',
        IPFS_CLUSTER_PATH: folder,
        CLUSTER_SECRET: view.secret,
        CLUSTER_PEERNAME: federation.peerName,
        CLUSTER_LISTENMULTIADDRESS: listenAddresses(swarmHost, ports.cluster ?? 0).join(),
        CLUSTER_PEERADDRESSES: peerAddresses(view, peerId).join(','),
        CLUSTER_MDNSINTERVAL: '0s',
        CLUSTER_MONITORPINGINTERVAL: '2s',
        CLUSTER_DISK_METRICTTL: metricTtl,
        CLUSTER_CRDT_CLUSTERNAME: federationName,
        CLUSTER_CRDT_REBROADCASTINTERVAL: rebroadcast,
        CLUSTER_CRDT_TRUSTEDPEERS: trustedPeers(view).join(','),
        CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS: loopback(ports.api ?? 0),
        CLUSTER_PINSVCAPI_HTTPLISTENMULTIADDRESS: loopback(ports.pinning ?? 0),
        [kuboSetting]: kubo,
        CLUSTER_IPFSPROXY_NODEMULTIADDRESS: kubo,
        CLUSTER_IPFSHTTP_CONNECTSWARMSDELAY: '5s',
        ...(await apiSettings(context)),
        ...queueSettings(context),
        ...ownSettings(context),
      },
    };
  }

  async function check(
    client: DaemonClient,
    signal: AbortSignal,
    context: DaemonContext | null,
  ): Promise<Finding> {
    if (known?.context !== context) known = { context, id: context && identityIn(context.folder) };
    const id = await pins.identify(client, known.id, signal);
    const listed = await pins.probe(client, id);
    const { states, counts } = listed;
    const pinned = counts.map(([state, count]) => `${count} ${state}`).join(', ');
    const problems = [...listed.problems, ...kuboProblems(id.ipfs, context)];
    const peers = id.cluster_peers.length;
    return {
      ready: true,
      version: id.version,
      detail:
        `ipfs-cluster ${id.version}, ${plural(peers, 'peer')}, ` +
        (states === null ? 'unknown pins' : plural(states.size, 'pin')) +
        (pinned === '' ? '' : ` (${pinned})`) +
        listed.ageText,
      progress: null,
      facts: {
        peer_id: id.id,
        cluster_peers: id.cluster_peers.join(' '),
        peer_count: peers,
        pins_count: states?.size ?? null,
        pins_pinned: states && (counts.find(([state]) => state === 'pinned')?.[1] ?? 0),
        ...listed.facts,
        // The API of an external service reports neither.
        consensus: context === null ? null : 'crdt',
        cluster_name: context === null ? null : federationName,
      },
      problems,
    };
  }

  return {
    type: 'ipfs_cluster_service',
    title: 'ipfs-cluster-service',
    binaries: ['ipfs-cluster-service'],
    needs: ['ipfs'],
    ports: { api: 9094, proxy: 9095, cluster: 9096, pinning: 9093 },
    closedPorts,
    api: 'api',
    checkMsMax: 5000,
    // The service's answers depend on kubo, so a hung kubo must be detected first.
    timeouts: { silentMs: 15_000 },
    matches: isServiceCommand,
    prepare,
    ignoredSettings: (home) => [...ignoredSettings(home), ...unusedPorts(home, closedPorts(home))],
    endpoint: apiOf,
    check: (client, signal, context) =>
      check(client, signal, context).catch((thrown: unknown) => {
        // The federation needs the peer id of a service that runs.
        const peerId = context && identityIn(context.folder);
        if (peerId === null) throw thrown;
        return refusalFinding(thrown, 'ipfs_cluster_service', peerId);
      }),
    shutdown: null,
    classify: classifyCluster,
    lockFile: ({ folder }) => join(folder, 'cluster.lock'),
    sockets: ({ folder }) => [socketIn(folder)],
  };
}
