/**
 * Implements `Mesh` from the host, links, peer streams, reconnector, gossip and link maintenance.
 * Nothing listens or dials before `start`, and `stop` leaves no timer, stream or socket behind.
 */

import type { Connection, Stream } from '@libp2p/interface';
import type { ClusterId, Ms, PeerId } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { AgentError, asAgentError, errorText } from '#base/error.ts';
import type { Prng } from '#base/prng.ts';
import { atMost } from '#base/system/deadline.ts';
import { startLoop } from '#base/system/loop-registry.ts';
import type { Cancel } from '#base/system/ticks.ts';
import { pushedMembersMax } from '#base/wire/cluster/gossip-pace.ts';
import { probeRequest } from '#base/wire/cluster/node-message.ts';
import { type NetworkKeys, onlyNetworkKey } from '#base/wire/trust/network-key.ts';
import type { Mesh, MeshHandlers, MeshPeer } from './api.ts';
import { sendBytes } from './byte-stream.ts';
import { awayFrom, dialAddress, dialAnew, dialPeer, probePorts, reachesPeer } from './dialer.ts';
import { createGossiper } from './gossip.ts';
import { createHost, type Host } from './host.ts';
import { loadIdentity, nextIncarnation } from './identity.ts';
import { askOverConnection, createInstances } from './instances.ts';
import { createUpkeep } from './link-maintenance.ts';
import { countStreams, createLinks, type Links, listLinks } from './links.ts';
import { chooseNeighbours, handfulSize } from './neighbours.ts';
import { createNewerIncarnations } from './newer-incarnations.ts';
import { pacerOf } from './pacer.ts';
import { checkPath } from './path-check.ts';
import { createPeerStreams, type PeerStreams } from './peer-streams.ts';
import { createSilenceWatch } from './pnet/silence-watch.ts';
import { bytesProtocol } from './protocols.ts';
import { createReconnector } from './reconnector.ts';
import { createRecords } from './records.ts';
import { serve } from './serving.ts';

/** A non-voter replaces one of its neighbours this often. */
const refreshMs: Ms = 5 * 60 * 1000;
/**
 * It stops at this many links, since old links stay open and would end up going to every member.
 */
const linksEnough = 2 * handfulSize;
const openStreamTimeoutMs: Ms = 5000;
/** The timeout of an on-demand dial for a frame. */
const visitMsMax: Ms = 5000;
/**
 * Timeout of the TCP probe before an urgent redial. A later result is useless, since the closed
 * link already counts as lost by then, and it would only delay the dial.
 */
const tcpProbeTimeoutMs: Ms = 250;

export interface MeshDeps {
  readonly handlers: MeshHandlers;
  readonly clock: Clock;
  readonly prng: Prng;
  readonly log?: (fact: { type: string } & Record<string, unknown>) => void;
}

export interface MeshOptions {
  /** Folder of the identity key, made if it isn't there. */
  readonly dir: string;
  /** Multiaddrs to listen on, e.g. `/ip4/127.0.0.1/tcp/0`. */
  readonly listen: readonly string[];
  /** Multiaddrs to tell others instead of those listened on. */
  readonly announce?: readonly string[];
  /** A swarm key file's text, or 64 hex digits; a function where the keys may change. */
  readonly networkKey: string | (() => NetworkKeys);
  /** Gossip of other clusters is refused; null, or a function answering null, while unknown. */
  readonly clusterId?: ClusterId | null | (() => ClusterId | null);
  /** Bulk streams delay heartbeats so little that a lease of this length is renewed in time. */
  readonly leaseMs?: Ms;
}

const pauseMs: Ms = 1000;

interface OnDemandLinks {
  /** Resolves when there is a link, when dialling has failed or would be too early, or in time. */
  to(peer: PeerId, timeoutMs: Ms): Promise<void>;
}

/**
 * Dials a member when there is something to send and no link. In a large cluster a non-voter has
 * only a few links, and the leader may not be among them. There is one dial per peer at a time,
 * with a pause after a failure.
 */
export function createOnDemandLinks(deps: {
  readonly monoMs: () => Ms;
  readonly connected: (peer: PeerId) => boolean;
  /** Settles when the dial is over. */
  readonly dial: (peer: PeerId) => Promise<unknown>;
}): OnDemandLinks {
  const under = new Map<PeerId, Promise<void>>();
  const failedMs = new Map<PeerId, Ms>();
  function begin(peer: PeerId): Promise<void> {
    const visit = deps.dial(peer).then(() => {
      under.delete(peer);
      if (deps.connected(peer)) failedMs.delete(peer);
      else failedMs.set(peer, deps.monoMs());
    });
    under.set(peer, visit);
    return visit;
  }

  return {
    async to(peer, timeoutMs) {
      if (deps.connected(peer)) return;
      const sinceFailedMs = deps.monoMs() - (failedMs.get(peer) ?? Number.NEGATIVE_INFINITY);
      if (sinceFailedMs < pauseMs) return;
      await atMost(timeoutMs, under.get(peer) ?? begin(peer));
    },
  };
}

/** Loads or makes the identity and prepares a mesh that is not started. */
export async function createMesh(deps: MeshDeps, options: MeshOptions): Promise<Mesh> {
  const { handlers, clock, prng } = deps;
  const identity = await loadIdentity(options.dir, { create: true });
  const { clusterId } = options;
  const cluster = typeof clusterId === 'function' ? clusterId : () => clusterId ?? null;
  const monoMs = (): Ms => clock.now().monoMs;
  const self = identity.peerId;
  const traffic = { sent: 0, received: 0 };
  const host = await createHost({
    traffic,
    privateKey: identity.privateKey,
    listen: options.listen,
    announce: options.announce ?? [],
    networkKeys: keysOf(options.networkKey),
    onHandshakeFailed: handlers.onHandshakeFailed,
  });

  const lines = new Map<PeerId, PeerStreams>();
  const counts = { frames_sent_total: 0, frames_received_total: 0, frames_dropped_total: 0 };
  let peers = new Map<PeerId, MeshPeer>();
  let neighbours: PeerId[] = [];
  let stopChoosing: Cancel | undefined;

  const laterRuns = createNewerIncarnations({
    incarnation: await nextIncarnation(options.dir, clock.wallMs()),
    take: (atLeast) => nextIncarnation(options.dir, atLeast),
    // A voter that is linked to both processes can prove the clash.
    onSuspicion: () => choose(false),
    monoMs,
    log: deps.log,
  });
  const links = createLinks({
    host,
    monoMs,
    handlers,
    onConnection: (connection) => {
      if (options.leaseMs !== undefined) pacerOf(connection).setLease(options.leaseMs);
      upkeep.watch(connection);
    },
    onChange: linkChanged,
    onSurplus: (peer) => void instances.examine(peer),
  });
  const instances = createInstances<Connection>({
    self,
    privateKey: identity.privateKey,
    monoMs,
    log: deps.log,
    connections: links.open,
    addressOf: (connection) => connection.remoteAddr.toString(),
    ask: askOverConnection,
    onClash: handlers.onClash,
  });
  const reconnector = createReconnector({
    self,
    prng: prng.fork(),
    monoMs,
    connected: links.connected,
    dial,
    canWait: isBystander,
    onFailed: (peer) => handlers.onLink(peer, 'redial-failed'),
  });
  const onDemand = createOnDemandLinks({
    monoMs,
    connected: links.connected,
    dial: (peer) => dial(peer, false),
  });
  const records = createRecords({
    self,
    privateKey: identity.privateKey,
    incarnation: laterRuns.incarnation,
    cluster,
    monoMs,
    wallMs: () => clock.wallMs(),
    mayGossip: handlers.mayGossip,
  });
  const gossip = createGossiper({
    self,
    host,
    records,
    prng: prng.fork(),
    monoMs,
    wallMs: () => clock.wallMs(),
    peers: links.peers,
    members: () => peers.size,
    request: (to, name, body, timeoutMs) => linesTo(to).asker.request(name, body, timeoutMs),
    deliver: (record) => {
      if (record.from === self) laterRuns.heard(record);
      handlers.onGossip(record.from, record.topic, record.body, record.atMs);
    },
  });
  const upkeep = createUpkeep({
    host,
    links,
    self,
    monoMs,
    silence: createSilenceWatch(),
    asker: (peer) => linesTo(peer).asker,
    isMinor: (peer) => peers.size > pushedMembersMax && !bothVote(peer),
    onRound: (linked) => {
      links.sendAway();
      instances.round(linked);
      void laterRuns.round(peers.size);
    },
  });

  const bothVote = (peer: PeerId): boolean =>
    peers.get(self)?.votes === true && peers.get(peer)?.votes === true;

  /**
   * Whether this is one of many non-voters, and still gets the log. Their redials of a dead leader
   * would only compete with the election.
   */
  function isBystander(): boolean {
    if (peers.size <= pushedMembersMax || peers.get(self)?.votes !== false) return false;
    return links.peers().some((peer) => peers.get(peer)?.votes);
  }

  /** A member that neither side will dial soon. */
  const isRemote = (peer: PeerId): boolean =>
    peers.has(peer) && !links.connected(peer) && (!neighbours.includes(peer) || isBystander());

  /** Streams exist while a link does; for any other peer they refuse at once. */
  function linesTo(peer: PeerId): PeerStreams {
    const existing = lines.get(peer);
    if (existing) return existing;
    if (!links.connected(peer)) throw new AgentError('unavailable', `not connected to ${peer}`);
    const made = createPeerStreams(
      () => links.connection(peer),
      (dropped) => {
        counts.frames_dropped_total += dropped;
      },
    );
    lines.set(peer, made);
    return made;
  }

  /** A failover should not wait for a new stream. Other members open theirs when they need it. */
  function prepareForEntries(peer: PeerId): void {
    if (bothVote(peer)) lines.get(peer)?.openBulk();
  }

  function linkChanged(peer: PeerId, change: 'opened' | 'closed'): void {
    if (change === 'opened') {
      reconnector.opened(peer);
      linesTo(peer).connected();
      prepareForEntries(peer);
      gossip.opened(peer);
    } else {
      lines.get(peer)?.close();
      lines.delete(peer);
    }
    handlers.onLink(peer, change);
    if (change === 'closed') reconnector.closed(peer);
  }

  async function dial(peer: PeerId, urgent: boolean): Promise<'refused' | undefined> {
    const addresses = awayFrom(host, peers.get(peer)?.addresses ?? []);
    try {
      if (urgent) {
        const probes = await probePorts(addresses, tcpProbeTimeoutMs);
        if (probes === 'refused') return probes;
        if (probes === 'accepted') handlers.onLink(peer, 'listening');
      }
      await dialPeer(host, peer, addresses);
    } catch (error) {
      // Whether it failed is decided by whether there is a connection now, not by the error.
      deps.log?.({ type: 'dial-failed', peer, reason: asAgentError(error).message });
    }
    return undefined;
  }

  function choose(refresh: boolean): void {
    neighbours = chooseNeighbours({
      self,
      everyVoter: laterRuns.suspected(),
      peers: [...peers.values()],
      last: neighbours,
      refresh,
      prng,
    });
    reconnector.setTargets(neighbours);
  }

  return {
    peerId: self,
    get incarnation() {
      return laterRuns.incarnation();
    },
    async start() {
      links.start();
      await serve(host, handlers, { lines: linesTo, gossip, instances, counts });
      await startHost(host);
      gossip.start();
      upkeep.start();
      stopChoosing = startLoop('choose-links', refreshMs, () =>
        choose(links.peers().length < linksEnough),
      );
      choose(false);
    },
    async stop() {
      stopChoosing?.();
      reconnector.stop();
      gossip.stop();
      upkeep.stop();
      for (const line of lines.values()) line.close();
      await host.stop();
      links.stop();
      lines.clear();
    },
    addresses: host.services.ownAddresses.list,
    setPeers(list) {
      const before = peers;
      peers = new Map(list.map((peer) => [peer.peerId, peer]));
      choose(false);
      for (const { peerId, addresses } of list) {
        prepareForEntries(peerId);
        const known = before.get(peerId)?.addresses ?? [];
        if (addresses.some((address) => !known.includes(address))) reconnector.hurry(peerId);
      }
    },
    dial: (address, { timeoutMs }) => dialAddress(host, address, timeoutMs),
    reaches: (peer, { timeoutMs }) =>
      reachesPeer(host, peer, { addresses: peers.get(peer)?.addresses ?? [], timeoutMs }),
    checkPath: (peer) => {
      const how = { addresses: peers.get(peer)?.addresses ?? [], timeoutMs: visitMsMax };
      return checkPath(() => dialAnew(host, peer, how));
    },
    reconnect(peer) {
      for (const connection of links.open(peer)) connection.abort(new Error('it is blocked'));
    },
    send(to, frame, lane = 'urgent') {
      const sent = lines.get(to)?.send(frame, lane) ?? false;
      if (sent) counts.frames_sent_total += 1;
      else counts.frames_dropped_total += 1;
      // Consensus repeats what a voter did not answer.
      if (!sent && isRemote(to) && peers.get(to)?.votes) void onDemand.to(to, visitMsMax);
      return sent;
    },
    async request(to, name, body, { timeoutMs, linkedOnly }) {
      const begunMs = monoMs();
      if (linkedOnly !== true && isRemote(to)) await onDemand.to(to, timeoutMs);
      const leftMs = Math.max(1, timeoutMs - (monoMs() - begunMs));
      const answer = await linesTo(to).asker.request(name, body, leftMs);
      if (name === probeRequest && body.length === 0) upkeep.answered(to, monoMs() - begunMs);
      return answer;
    },
    async sendStream(to, name, header, source) {
      await sendBytes(await openBytes(links, to), name, header, source);
    },
    publish: gossip.publish,
    links: () =>
      listLinks({
        links,
        self,
        peers: new Set([...peers.keys(), ...links.peers()]),
        wanted: neighbours,
        oneSided: upkeep.oneSided(),
        isSilent: upkeep.isSilent,
      }),
    protocols: () => host.getProtocols(),
    traffic: () => ({ ...traffic }),
    async heal() {
      const redialled = reconnector.hurryAll();
      // The exchange of records also brings addresses.
      const [rejoined, asked] = await Promise.all([upkeep.repairGossip(), gossip.catchUp()]);
      return { redialled, asked, rejoined };
    },
    stats: () => ({
      ...counts,
      ...reconnector.stats(),
      ...gossip.stats(),
      ...upkeep.stats(),
      ...instances.stats(),
      ...countStreams(links),
    }),
  };
}

function keysOf(given: MeshOptions['networkKey']): () => NetworkKeys {
  if (typeof given === 'function') return given;
  const only = onlyNetworkKey(given);
  return () => only;
}

async function startHost(host: Host): Promise<void> {
  try {
    await host.start();
  } catch (cause) {
    const text = errorText(cause);
    // libp2p puts the stack of each listener's error into its message.
    const [, absent] =
      /EADDRNOTAVAIL: address not available (\S+?)(?::\d+)?\s/.exec(`${text}\n`) ?? [];
    if (absent !== undefined) {
      const why = `meshHost is ${absent}, but this machine has no such address now`;
      throw new AgentError('port-in-use', why, { cause });
    }
    const [, address, port] = /EADDRINUSE: address already in use (\S+):(\d+)/.exec(text) ?? [];
    if (port === undefined) throw cause;
    const taken = `port ${port} of ${address} is in use; give another one with --mesh-port`;
    throw new AgentError('port-in-use', taken, { cause });
  }
}

function openBytes(links: Links, to: PeerId): Promise<Stream> {
  const connection = links.connection(to);
  if (connection === null) throw new AgentError('unavailable', `not connected to ${to}`);
  return connection.newStream(bytesProtocol, { signal: AbortSignal.timeout(openStreamTimeoutMs) });
}
