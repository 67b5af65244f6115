/** The routes of ipfs-cluster's REST API about peers. Our masters and workers are its peers. */

import type { MemberRow } from '#fleet/status/status-document.ts';
import type { Agent } from '../../agent.ts';
import type { Route } from '../../server/route.ts';
import { command, versionsOf } from '../command.ts';
import { addressesOf, isUp, peersOf } from '../members.ts';
import { sendLines } from '../streams.ts';

type Deps = Pick<Agent, 'member' | 'pinset' | 'status'>;

/** How long a client may rely on a metric. */
const metricMs = 30_000;
const metricNames = ['freespace', 'ping'];

function idJson(peer: MemberRow, peers: readonly MemberRow[], version: string) {
  return {
    id: peer.peerId,
    addresses: addressesOf(peer),
    cluster_peers: peers.filter(isUp).map(({ peerId }) => peerId),
    cluster_peers_addresses: null,
    version: versionsOf(peer.version ?? version).cluster,
    commit: '',
    rpc_protocol_version: '',
    error: isUp(peer) ? '' : `${peer.name} is down`,
    ipfs: { id: peer.peerId, addresses: [], error: '' },
    peername: peer.name,
  };
}

function metricJson(name: string, { peerId, lastSeenMs }: MemberRow, value: string) {
  const nanoseconds = (ms: number): number => Math.round(ms) * 1e6;
  return {
    name,
    peer: peerId,
    value,
    expire: nanoseconds(Date.now() + metricMs),
    valid: true,
    weight: 0,
    partitionable: false,
    received_at: nanoseconds(Date.now() - (lastSeenMs ?? 0)),
  };
}

async function metricsOf(agent: Deps, name: string) {
  if (!metricNames.includes(name)) return [];
  const peers = (await peersOf(agent)).peers.filter(isUp);
  if (name === 'ping')
    return peers.map((peer) => metricJson(name, peer, `{"peername":"${peer.name}"}`));
  // What the store still takes, which kubo's StorageMax or a quota may limit.
  const stores = await agent.pinset.stores.usage();
  return peers.flatMap((peer) => {
    const usage = stores.find(({ peerId }) => peerId === peer.peerId)?.usage;
    return usage ? metricJson(name, peer, String(usage.bytesFree)) : [];
  });
}

async function graphOf(agent: Deps) {
  const { self, peers } = await peersOf(agent);
  const byPeer = <T>(value: (peer: MemberRow) => T): Record<string, T> =>
    Object.fromEntries(peers.map((peer) => [peer.peerId, value(peer)]));
  const details = await Promise.all(peers.map(({ name }) => agent.member(name)));
  const linksOf = (peer: MemberRow): string[] => {
    const cut = details[peers.indexOf(peer)]?.unreachable ?? [];
    return peers
      .filter((other) => other !== peer && isUp(other) && isUp(peer))
      .filter((other) => !cut.includes(other.name) && !cut.includes(other.peerId))
      .map(({ peerId }) => peerId);
  };
  return {
    cluster_id: self.peerId,
    id_to_peername: byPeer(({ name }) => name),
    ipfs_links: {},
    cluster_links: byPeer(linksOf),
    cluster_trust_links: byPeer(() => true),
    cluster_to_ipfs: {},
  };
}

async function alertsOf(agent: Deps) {
  const down = (await peersOf(agent)).peers.filter((peer) => !isUp(peer));
  return down.map((peer) => {
    const metric = metricJson('ping', peer, '');
    const at = new Date(metric.received_at / 1e6).toISOString();
    return { ...metric, expire: metric.received_at, triggered_at: at };
  });
}

/** The command means `ipfs repo gc`, so it also collects a user's kubo. Our nodes list no CIDs. */
export const createGcRoute = (agent: Deps): Route =>
  command('POST', '/ipfs/gc', 'write', [{ known: ['local'] }], async (options) => {
    const { self, peers } = await peersOf(agent);
    const node = options.flag('local') ? self.name : undefined;
    const results = await agent.pinset.stores.collectGarbage({ node, inUsersKubo: true });
    const rows = results.map((result) => {
      const peer = peers.find(({ name }) => name === result.node)?.peerId ?? result.node;
      const error = result.ok ? undefined : result.detail;
      return [peer, { peer, peername: result.node, keys: [], error }];
    });
    return { peer_map: Object.fromEntries(rows) };
  });

export const createPeerRoutes = (agent: Deps, version: string): Route[] => [
  {
    ...command('GET', '/health', 'read', [], (_, { reply }) => reply.code(204).send()),
    open: true,
  },
  command('GET', '/version', 'read', [], () => ({ version: versionsOf(version).cluster })),
  command('GET', '/id', 'read', [], async () => {
    const { self, peers } = await peersOf(agent);
    return idJson(self, peers, version);
  }),
  command('GET', '/peers', 'read', [], async (_, { reply }) => {
    const { peers } = await peersOf(agent);
    return sendLines(
      reply,
      peers.map((peer) => idJson(peer, peers, version)),
    );
  }),
  command('GET', '/health/graph', 'read', [], () => graphOf(agent)),
  command('GET', '/health/alerts', 'read', [], () => alertsOf(agent)),
  command('GET', '/monitor/metrics', 'read', [], () => metricNames),
  command('GET', '/monitor/metrics/{name}', 'read', [], (_, { request }) =>
    metricsOf(agent, (request.params as { name: string }).name),
  ),
];
