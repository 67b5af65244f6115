/** Makes and keeps the TLS connections to other members' content hosts. */
import net, { type Socket } from 'node:net';
import { getNetConfig } from '@libp2p/utils';
import type { Multiaddr } from '@multiformats/multiaddr';
import type { Ms } from '../../../base/brand.ts';
import { AgentError, errorText } from '../../../base/error.ts';
import { addressSorter, dialOpts, dialTargets } from '../../../mesh/pnet/dial-options.ts';
import { remoteAddressOf, socketOptions } from '../content-port.ts';
import type { Transport, TransportDeps } from '../transport.ts';
import { createCircuitCaller } from './circuit-caller.ts';
import { createHub } from './circuits.ts';
import { decodeHubCall, decodePeer, type Frame, frameTypes } from './frames.ts';
import { hasFlag, type Secured, secureInbound, secureOutbound } from './handshake.ts';
import { type Link, openLink } from './link.ts';

/** Two hosts may dial each other at once. Beyond this, the oldest connection is closed. */
const linksPerPeerMax = 3;

function connectTo(address: Multiaddr): { socket: Socket; connected: Promise<unknown> } {
  const { host, port = 0 } = getNetConfig(address);
  const socket = net.connect({ ...socketOptions, ...dialOpts, host, port });
  const connected = new Promise((resolve, reject) => {
    socket.once('timeout', () => socket.destroy(new Error('no answer')));
    socket.once('connect', () => resolve(socket.setTimeout(0)));
    socket.on('error', reject);
    socket.once('close', () => reject(new Error('no answer')));
  });
  return { socket, connected };
}

/** How a link came about: the peer dialled, this host dialled it there, or a hub joined them. */
type Origin =
  | { readonly type: 'accepted' }
  | { readonly type: 'dialled'; readonly address: Multiaddr }
  | { readonly type: 'circuit'; readonly hub: string };

type KnownLink = Link & { readonly origin: Origin };

const isCircuit = ({ origin }: KnownLink): boolean => origin.type === 'circuit';

export interface TlsTransport extends Transport {
  /** Whether the peer is connected only through another member. */
  isIndirect(peer: string): boolean;
  /** Closes the links to such peers that have been idle this long, unless the peer dialled. */
  closeIdle(idleMsMin: Ms, isUnneeded: (peer: string) => boolean): void;
  /** Sends a block of an add if the peer is connected and can take it now. */
  push(peer: string, ...block: Parameters<Link['push']>): Promise<void>;
}

export function createTlsTransport(deps: TransportDeps): TlsTransport {
  const { admission, handlers, onRefused } = deps;
  /** Oldest first. Wants go to the newest, because an older one may lead to a dead process. */
  const links = new Map<string, KnownLink[]>();
  const dialling = new Set<Socket>();

  const linkOf = (peer: string, type: Origin['type']): KnownLink | null =>
    links.get(peer)?.findLast((one) => one.origin.type === type && hasFlag(one, 'knowsCircuits')) ??
    null;
  const hub = createHub({ limit: deps.limit, linkFrom: (peer) => linkOf(peer, 'accepted') });
  const circuits = createCircuitCaller({
    hubs: () => [...links.keys()].flatMap((peer) => linkOf(peer, 'dialled') ?? []),
    admits: admission.has,
    dialLeg: (peer, timeoutMs, use) => {
      const origin = linkOf(peer, 'dialled')?.origin;
      if (origin?.type !== 'dialled') throw new AgentError('unavailable', 'the hub has gone');
      return dialAt(origin.address, { peer, timeoutMs, isLeg: true }, use);
    },
    onJoined: (secured, via) => add(secured, { type: 'circuit', hub: via }),
  });

  function onSignal(link: KnownLink, { type, body }: Frame): void {
    if (type === frameTypes.meet) hub.meet(link, decodePeer(body));
    else if (type === frameTypes.unmet) circuits.unmet(link.peer, decodePeer(body));
    else circuits.called(link.peer, decodeHubCall(body));
  }

  function add(secured: Secured, origin: Origin): void {
    const { socket, peer } = secured;
    if (socket.destroyed || !admission.has(peer))
      throw new AgentError('unavailable', 'the connection was closed after the handshake');
    if (origin.type === 'circuit' && links.get(peer)?.every(isCircuit) === false)
      throw new AgentError('conflict', 'the peer has a direct link');
    const throttle = deps.limit.throttleOf(origin.type === 'circuit' ? origin.hub : peer);
    const opened = openLink(secured, {
      ...deps,
      throttle,
      onSignal: (frame) => onSignal(link, frame),
    });
    const link = { ...opened, origin };
    const all = [...(links.get(peer) ?? []), link];
    links.set(peer, all);
    if (all.length > linksPerPeerMax) all[0]?.close();
    if (!isCircuit(link)) for (const one of all.filter(isCircuit)) one.close();
    socket.once('close', () => {
      const left = (links.get(peer) ?? []).filter((one) => one !== link);
      if (left.length > 0) {
        links.set(peer, left);
        handlers.onWantsLost(peer);
      } else {
        links.delete(peer);
        handlers.onLink(peer, false);
      }
    });
    deps.watch.add({ peer, socket, probe: link.probe, cut: link.close });
    handlers.onLink(peer, true);
  }

  async function accept(socket: Socket): Promise<void> {
    const address = remoteAddressOf(socket);
    const secured = await secureInbound(deps, socket).catch(() => null);
    if (secured !== null && (await admission.admits(secured.peer)))
      return hasFlag(secured, 'isLeg') ? hub.enter(secured) : add(secured, { type: 'accepted' });
    socket.destroy();
    if (secured === null) onRefused({ code: 'handshake-failed', address, peer: null });
    else onRefused({ code: 'not-a-member', address, peer: secured.peer });
  }

  /** `use` takes the connection over. The time limit includes it. */
  async function dialAt(
    address: Multiaddr,
    { peer, timeoutMs, isLeg }: { peer: string; timeoutMs: Ms; isLeg: boolean },
    use: (secured: Secured) => unknown,
  ): Promise<void> {
    const { socket, connected } = connectTo(address);
    const late = setTimeout(() => socket.destroy(), timeoutMs);
    dialling.add(socket);
    try {
      await connected;
      const secured = await secureOutbound(deps, socket, isLeg);
      if (secured.peer !== peer) throw new Error(`${secured.peer} answered there`);
      await use(secured);
    } catch (thrown) {
      socket.destroy();
      throw thrown;
    } finally {
      clearTimeout(late);
      dialling.delete(socket);
    }
  }

  async function dial(peerId: string, addresses: readonly string[], timeoutMs: Ms): Promise<void> {
    const endMs = performance.now() + timeoutMs;
    const targets = addresses
      .flatMap((address) => dialTargets(address, peerId))
      .map((multiaddr) => ({ multiaddr, isCertified: false }));
    let why = 'it has no valid address';
    for (const { multiaddr } of targets.sort(addressSorter)) {
      const leftMs = endMs - performance.now();
      if (leftMs <= 0 || !admission.has(peerId)) break;
      try {
        const how = { peer: peerId, timeoutMs: leftMs, isLeg: false };
        const origin = { type: 'dialled', address: multiaddr } as const;
        return await dialAt(multiaddr, how, (secured) => add(secured, origin));
      } catch (thrown) {
        why = `${`${multiaddr}`.replace(/\/p2p\/.*/, '')}: ${errorText(thrown)}`;
      }
    }
    if (!links.has(peerId) && admission.has(peerId) && (await circuits.reach(peerId))) return;
    throw new AgentError('unavailable', why);
  }

  function newest(peer: string): Link {
    const link = links.get(peer)?.at(-1);
    if (link === undefined) throw new AgentError('unavailable', `${peer} is not connected`);
    return link;
  }

  function dropStrangers(): void {
    for (const [peer, all] of links) if (!admission.has(peer)) for (const one of all) one.close();
    hub.close((peer) => !admission.has(peer));
  }

  function closeIdle(idleMsMin: Ms, isUnneeded: (peer: string) => boolean): void {
    for (const link of [...links.values()].flat())
      if (link.origin.type !== 'accepted' && link.idleMs() >= idleMsMin && isUnneeded(link.peer))
        link.close();
  }

  return {
    accept,
    dial,
    closeIdle,
    connected: (peer) => links.has(peer),
    isIndirect: (peer) => links.get(peer)?.every(isCircuit) ?? false,
    send: async (peer, wants) => newest(peer).send(wants),
    push: async (peer, ...block) =>
      links
        .get(peer)
        ?.at(-1)
        ?.push(...block),
    peers: () => [...links.keys()].filter((peer) => hasFlag(newest(peer), 'answersRequests')),
    ask: async (peer, request, signal) => newest(peer).ask(request, signal),
    dropStrangers,
    stop: async () => {
      circuits.stop();
      hub.close(() => true);
      for (const socket of dialling) socket.destroy();
      for (const link of [...links.values()].flat()) link.close();
    },
  };
}
