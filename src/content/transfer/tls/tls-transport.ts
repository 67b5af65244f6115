/** Makes and keeps the TLS connections to other members' content hosts. */
import net, { type Socket } from 'node:net';
import { getNetConfig } from '@libp2p/utils';
import type { Multiaddr } from '@multiformats/multiaddr';
import type { Ms } from '#base/brand.ts';
import { AgentError, errorText } from '#base/error.ts';
import { addressSorter, dialOpts, dialTargets } from '#cluster/mesh/pnet/dial-options.ts';
import { remoteAddressOf, socketOptions } from '../content-port.ts';
import type { BlockRequests, TransportDeps, Want } from '../transport.ts';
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

interface DialTerms {
  readonly peer: string;
  readonly timeoutMs: Ms;
  readonly isLeg: boolean;
}

type KnownLink = Link & { readonly origin: Origin };

const isCircuit = ({ origin }: KnownLink): boolean => origin.type === 'circuit';

export interface TlsTransport extends BlockRequests {
  /** Takes over an inbound connection. Resolves when its handshake has passed or failed. */
  accept(socket: Socket): Promise<void>;
  dial(peerId: string, addresses: readonly string[], timeoutMs: Ms): Promise<void>;
  connected(peerId: string): boolean;
  /** One message; rejects if it could not be sent. */
  send(peerId: string, wants: readonly Want[]): Promise<void>;
  /** Disconnects the peers that are no longer admitted. */
  dropStrangers(): void;
  stop(): Promise<void>;
  /** Whether the peer is connected only through another member. */
  isIndirect(peer: string): boolean;
  /** Closes the links to such peers that have been idle this long, unless the peer dialled. */
  closeIdle(idleMsMin: Ms, isUnneeded: (peer: string) => boolean): void;
  /** Sends a block of an add if the peer is connected and can take it now. */
  push(peer: string, ...block: Parameters<Link['push']>): Promise<void>;
}

export function createTlsTransport(
  deps: TransportDeps,
  addressesOf: (peer: string) => readonly string[],
): TlsTransport {
  const { admission, handlers, onRefused } = deps;
  /** Oldest first. Wants go to the newest, because an older one may lead to a dead process. */
  const links = new Map<string, KnownLink[]>();
  const dialling = new Set<Socket>();

  const linkOf = (peer: string, type: Origin['type']): KnownLink | null =>
    links.get(peer)?.findLast((one) => one.origin.type === type) ?? null;
  const hub = createHub({
    limit: deps.limit,
    linkFrom: (peer) => linkOf(peer, 'accepted') ?? linkOf(peer, 'dialled'),
  });

  /** A peer that has only dialled this host, and was never dialled, may be behind NAT. */
  function hubsOf(type: Origin['type']): Link[] {
    const mayServe = (peer: string): boolean =>
      type === 'dialled' || (linkOf(peer, 'dialled') === null && addressesOf(peer).length > 0);
    return [...links.keys()].filter(mayServe).flatMap((peer) => linkOf(peer, type) ?? []);
  }

  const circuits = createCircuitCaller({
    hubs: () => hubsOf('dialled'),
    untriedHubs: () => hubsOf('accepted'),
    admits: admission.has,
    dialLeg: (peer, timeoutMs, use) => {
      const origin = linkOf(peer, 'dialled')?.origin;
      const how = { peer, timeoutMs, isLeg: true };
      if (origin?.type === 'dialled') return dialAt(origin.address, how, use);
      return dialAny(addressesOf(peer), how, use);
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
    { peer, timeoutMs, isLeg }: DialTerms,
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

  /** Fails with the error of the best address. The later ones include the peer's loopback. */
  async function dialAny(
    addresses: readonly string[],
    how: DialTerms,
    use: (secured: Secured, address: Multiaddr) => unknown,
  ): Promise<void> {
    const endMs = performance.now() + how.timeoutMs;
    const targets = addresses
      .flatMap((address) => dialTargets(address, how.peer))
      .map((multiaddr) => ({ multiaddr, isCertified: false }));
    let why: string | undefined;
    for (const { multiaddr } of targets.sort(addressSorter)) {
      const timeoutMs = endMs - performance.now();
      if (timeoutMs <= 0 || !admission.has(how.peer)) break;
      try {
        return await dialAt(multiaddr, { ...how, timeoutMs }, (secured) => use(secured, multiaddr));
      } catch (thrown) {
        why ??= `${`${multiaddr}`.replace(/\/p2p\/.*/, '')}: ${errorText(thrown)}`;
      }
    }
    throw new AgentError('unavailable', why ?? 'it has no valid address');
  }

  async function dial(peer: string, addresses: readonly string[], timeoutMs: Ms): Promise<void> {
    try {
      await dialAny(addresses, { peer, timeoutMs, isLeg: false }, (secured, address) =>
        add(secured, { type: 'dialled', address }),
      );
    } catch (thrown) {
      if (links.has(peer) || !admission.has(peer) || !(await circuits.reach(peer))) throw thrown;
    }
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
