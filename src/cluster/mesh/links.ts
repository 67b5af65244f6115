/**
 * Tracks the connected peers from the host's events. A link is open while it has at least one
 * connection. It is reported as closed as soon as the last one ends.
 */
import type { Connection } from '@libp2p/interface';
import { peerIdFromString } from '@libp2p/peer-id';
import type { Ms, PeerId } from '#base/brand.ts';
import type { MeshHandlers, MeshLink } from './api.ts';
import type { Host } from './host.ts';
import { pacerOf } from './pacer.ts';
import { hostOf } from './pnet/handshake-limiter.ts';

export interface LinkState {
  readonly connections: readonly Connection[];
  readonly rttMs: Ms | null;
  /** Monotonic; when the link last opened or closed. */
  readonly sinceMs: Ms;
}

export interface Links {
  start(): void;
  stop(): void;
  connected(peer: PeerId): boolean;
  /** The oldest open connection: both sides keep using what they have. */
  connection(peer: PeerId): Connection | null;
  state(peer: PeerId): LinkState | null;
  peers(): PeerId[];
  setRtt(peer: PeerId, rttMs: Ms): void;
  /** The open connections to a peer, the oldest first. */
  open(peer: PeerId): Connection[];
  all(): Connection[];
  /** Closes unauthenticated connections that exceed their time or their share. */
  sendAway(): void;
}

export interface LinksDeps {
  readonly host: Host;
  readonly monoMs: () => Ms;
  readonly handlers: Pick<MeshHandlers, 'knows' | 'onTurnedAway'>;
  readonly onChange: (peer: PeerId, change: 'opened' | 'closed') => void;
  /** Every new connection, before it is reported as a link. */
  readonly onConnection: (connection: Connection) => void;
  /** A further connection to a peer that has one. */
  readonly onSurplus: (peer: PeerId) => void;
}

type State = { connections: Connection[]; rttMs: Ms | null; samplesMs?: Ms[]; sinceMs: Ms };

/** Peers remembered after their link closed, for `sinceMs`. */
const closedKeptMax = 1024;
/** Both sides may dial at once, and two machines with one key have one each; never so many. */
const perPeerMax = 8;
/** About half a minute. */
const samplesMax = 6;

export function createLinks(deps: LinksDeps): Links {
  const { host, monoMs, handlers, onChange, onSurplus } = deps;
  const states = new Map<PeerId, State>();

  function opened(event: CustomEvent<Connection>): void {
    const connection = event.detail;
    if (connection.status !== 'open') return;
    deps.onConnection(connection);
    const peer = connection.remotePeer.toString();
    const state = states.get(peer) ?? { connections: [], rttMs: null, sinceMs: monoMs() };
    states.set(peer, state);
    state.connections.push(connection);
    if (state.connections.length > 1) {
      onSurplus(peer);
    } else {
      state.rttMs = null;
      state.samplesMs = [];
      state.sinceMs = monoMs();
      onChange(peer, 'opened');
    }
    if (all().length > unauthenticatedMax) sendAway();
  }

  function closed(event: CustomEvent<Connection>): void {
    const peer = event.detail.remotePeer.toString();
    const state = states.get(peer);
    if (!state) return;
    const left = state.connections.filter((connection) => connection.id !== event.detail.id);
    if (left.length === state.connections.length) return;
    state.connections = left;
    if (left.length > 0) return;
    state.sinceMs = monoMs();
    forgetOldest();
    onChange(peer, 'closed');
  }

  function forgetOldest(): void {
    if (states.size <= closedKeptMax) return;
    for (const [peer, state] of states) {
      if (state.connections.length === 0) {
        states.delete(peer);
        // Nothing else bounds what libp2p remembers of peers.
        host.peerStore.delete(peerIdFromString(peer)).catch(() => undefined);
      }
      if (states.size <= closedKeptMax) return;
    }
  }

  const all = (): Connection[] => [...states.values()].flatMap((state) => state.connections);

  function sendAway(): void {
    const strangers = [...states].flatMap(([peer, { connections }]) =>
      connections
        .slice(handlers.knows(peer) ? perPeerMax : 0)
        .filter(({ direction }) => direction === 'inbound'),
    );
    for (const connection of expired(strangers, Date.now())) {
      connection.abort(new Error('no member, and it stayed too long or with too many'));
      handlers.onTurnedAway(connection.remotePeer.toString(), connection.remoteAddr.toString());
    }
  }

  const open = (peer: PeerId): Connection[] =>
    (states.get(peer)?.connections ?? []).filter((candidate) => candidate.status === 'open');
  const connection = (peer: PeerId): Connection | null =>
    states.get(peer)?.connections.find((candidate) => candidate.status === 'open') ?? null;

  return {
    start() {
      host.addEventListener('connection:open', opened);
      host.addEventListener('connection:close', closed);
    },
    stop() {
      host.removeEventListener('connection:open', opened);
      host.removeEventListener('connection:close', closed);
    },
    connected: (peer) => connection(peer) !== null,
    connection,
    open,
    state: (peer) => states.get(peer) ?? null,
    peers: () =>
      [...states].filter(([, state]) => state.connections.length > 0).map(([peer]) => peer),
    setRtt(peer, rttMs) {
      const state = states.get(peer);
      if (!state) return;
      // A busy event loop lengthens a sample and nothing shortens one: quickly down, slowly up.
      const last = state.rttMs ?? rttMs;
      state.rttMs = rttMs < last ? rttMs : last + (rttMs - last) / 5;
      state.samplesMs = [...(state.samplesMs ?? []), rttMs].slice(-samplesMax);
      for (const one of state.connections) pacerOf(one).setRoundTrip(Math.min(...state.samplesMs));
    },
    all,
    sendAway,
  };
}

function directionOf(connections: readonly Connection[]): MeshLink['direction'] {
  const first = connections[0]?.direction;
  if (first === undefined) return 'none';
  if (connections.some(({ direction }) => direction !== first)) return 'both';
  return first === 'inbound' ? 'in' : 'out';
}

export function listLinks(options: {
  readonly links: Links;
  readonly peers: ReadonlySet<PeerId>;
  readonly self: PeerId;
  readonly wanted: readonly PeerId[];
  readonly oneSided: ReadonlySet<PeerId>;
  readonly isSilent: (peer: PeerId) => boolean;
}): MeshLink[] {
  const { links } = options;
  const wanted = new Set(options.wanted);
  return [...options.peers]
    .filter((peer) => peer !== options.self)
    .map((peerId) => {
      const state = links.state(peerId);
      const connections = state?.connections ?? [];
      return {
        peerId,
        connected: connections.length > 0,
        direction: directionOf(connections),
        rttMs: connections.length > 0 ? (state?.rttMs ?? null) : null,
        remoteAddress: connections[0]?.remoteAddr.toString() ?? null,
        sinceMs: state?.sinceMs ?? 0,
        wanted: wanted.has(peerId),
        oneSided: connections.length > 0 && options.oneSided.has(peerId),
        silent: connections.length > 0 && options.isSilent(peerId),
      };
    });
}

export const unauthenticatedMax = 64;
/** Joining asks twice, and waits up to 15 seconds for each answer. */
const visitMsMax: Ms = 40_000;

export type UnauthenticatedPeer = Pick<Connection, 'remoteAddr' | 'timeline'>;

/**
 * Decides which connections without a member's certificate must be closed. A joining machine has
 * only the network key, so such connections are allowed, but only for as long as a join takes and
 * up to a small total. Members can therefore always connect. Over the limit, the address with the
 * most connections loses one first.
 */
export function expired<T extends UnauthenticatedPeer>(strangers: readonly T[], wallMs: Ms): T[] {
  const isLate = ({ timeline }: T): boolean => wallMs - timeline.open > visitMsMax;
  const leaving = strangers.filter(isLate);
  const byHost = Map.groupBy(
    strangers.filter((one) => !isLate(one)).sort((a, b) => a.timeline.open - b.timeline.open),
    hostOf,
  );
  for (let over = strangers.length - leaving.length - unauthenticatedMax; over > 0; over--) {
    const crowds = [...byHost.values()];
    const largest = crowds.reduce((a, b) => (b.length > a.length ? b : a));
    leaving.push(...largest.splice(0, 1));
  }
  return leaving;
}

export function countStreams(links: Links): Record<string, number> {
  const connections = links.all();
  const streams = connections.flatMap((connection) => connection.streams);
  return {
    peers_connected: links.peers().length,
    connections: connections.length,
    streams: streams.length,
    streams_outbound: streams.filter((stream) => stream.direction === 'outbound').length,
  };
}
