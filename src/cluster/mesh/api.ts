/**
 * The interface of the mesh: links to peers, ordered frames for consensus, requests, byte streams
 * and signed gossip. Callers never see libp2p types; peer ids and addresses cross as text.
 */
import type { Ms, PeerId } from '#base/brand.ts';

/** A node that the mesh should know how to reach. */
export interface MeshPeer {
  readonly peerId: PeerId;
  readonly votes: boolean;
  /** Multiaddrs, best first. */
  readonly addresses: readonly string[];
  /** Whether this node takes it as a neighbour, apart from its two voters. @default at random */
  readonly pick?: 'first' | 'never';
}

/** Frames keep their order within a lane. `bulk` is paced, and `urgent` overtakes it. */
export type Lane = 'urgent' | 'bulk';

export interface MeshLink {
  readonly peerId: PeerId;
  readonly connected: boolean;
  readonly direction: 'in' | 'out' | 'both' | 'none';
  readonly rttMs: Ms | null;
  readonly remoteAddress: string | null;
  readonly sinceMs: Ms;
  /** The mesh keeps this link by itself and dials when it is gone. */
  readonly wanted: boolean;
  /** Open, but the peer answers no ping or takes no gossip of ours. */
  readonly oneSided: boolean;
  /** Open, but nothing has arrived since a ping or a probe. It is about to be replaced. */
  readonly silent?: boolean;
}

/** `narrow`: small packets pass, and large ones are lost. `unknown`: the peer can't be dialled. */
export type PathState = 'open' | 'narrow' | 'unknown';

/** What a repair of the mesh did. */
export interface MeshHealing {
  /** Peers dialled at once. */
  readonly redialled: readonly PeerId[];
  /** Peers with which gossip records were compared. */
  readonly asked: readonly PeerId[];
  /** Peers whose gossip stream was opened anew. */
  readonly rejoined: readonly PeerId[];
}

/** Proof that two processes run with one key at the same time (base/wire/cluster/instance.ts). */
export interface Clash {
  readonly peer: PeerId;
  /** The key is this node's own. */
  readonly self: boolean;
  /** The source addresses of both processes; for this node's own key, only the other's. */
  readonly addresses: readonly (string | null)[];
  /** The peer that supplied the proof; null if it was observed here. */
  readonly toldBy: PeerId | null;
}

export interface MeshHandlers {
  /** Whether this key is a member's. Other peers get few connections, for a short time. */
  knows(peer: PeerId): boolean;
  /** One frame of a peer's consensus streams; in order per lane and connection. */
  onFrame(from: PeerId, frame: Uint8Array): void;
  /** `listening`: the peer's port accepted TCP after the link closed, and a redial is under way. */
  onLink(peer: PeerId, change: 'opened' | 'closed' | 'listening' | 'redial-failed'): void;
  /** Answers a request; a thrown AgentError travels back with its code. */
  onRequest(from: PeerId, name: string, body: Uint8Array): Promise<Uint8Array>;
  /** A byte stream that a peer opened under `name`: read `source`, the header comes first. */
  onStream(
    from: PeerId,
    name: string,
    header: Uint8Array,
    source: AsyncIterable<Uint8Array>,
  ): Promise<void>;
  /** Whether this publisher is accepted; called before a record is stored, delivered or relayed. */
  mayGossip(from: PeerId, topic: string, body: Uint8Array): Promise<boolean>;
  /**
   * A gossip message whose signature, size and type were checked. `atMs` is the publisher's wall
   * time.
   */
  onGossip(from: PeerId, topic: string, body: Uint8Array, atMs: Ms): void;
  /** Two machines run with one key; repeated every few seconds while it lasts. */
  onClash(clash: Clash): void;
  /** An inbound connection failed the handshake, which means another network key. */
  onHandshakeFailed(address: string): void;
  /** A non-member's connection was closed for exceeding its time or connection limit. */
  onTurnedAway(peer: PeerId, address: string): void;
}

export interface Mesh {
  readonly peerId: PeerId;
  /**
   * Increases with every start, even if the wall clock went back. It also increases at run time, to
   * exceed that of a clone of this node that has stopped.
   */
  readonly incarnation: number;
  start(): Promise<void>;
  stop(): Promise<void>;
  /** Addresses others can dial. */
  addresses(): string[];
  /**
   * Sets the members, this node included. Voters link to all voters, others to a few that rotate.
   */
  setPeers(peers: readonly MeshPeer[]): void;
  /**
   * Connects to a multiaddr and returns the peer id found there. Throws `unavailable` if nothing
   * answers, `network-key-mismatch` if the handshake is refused, and `conflict` if it is this node.
   * Any peer with the network key can then exchange requests.
   */
  dial(address: string, options: { timeoutMs: Ms }): Promise<PeerId>;
  /** Whether the peer can be dialled at its known addresses, by a connection of its own. */
  reaches(peer: PeerId, options: { timeoutMs: Ms }): Promise<boolean>;
  /** Sends a large frame on a connection of its own, and waits some seconds for the answer. */
  checkPath(peer: PeerId): Promise<PathState>;
  /** Ends the connections to the peer. A wanted link is dialled again at once. */
  reconnect(peer: PeerId): void;
  /**
   * Queues a consensus frame; false when there is no connection or its queue is full (it is
   * then dropped).
   */
  send(to: PeerId, frame: Uint8Array, lane?: Lane): boolean;
  /** A member without a link is dialled first; `linkedOnly`: it is `unavailable` instead. */
  request(
    to: PeerId,
    name: string,
    body: Uint8Array,
    options: { timeoutMs: Ms; linkedOnly?: boolean },
  ): Promise<Uint8Array>;
  /**
   * Sends a header and bytes on a stream of its own; resolves when the other side has taken
   * all.
   */
  sendStream(
    to: PeerId,
    name: string,
    header: Uint8Array,
    source: AsyncIterable<Uint8Array>,
  ): Promise<void>;
  /**
   * Publishes to all members; a lack of subscribers is counted, not thrown. `again` marks an
   * unchanged record, which may spread slowly in a large cluster.
   */
  publish(topic: string, body: Uint8Array, again?: boolean): Promise<void>;
  links(): MeshLink[];
  /** Protocols that this node answers. */
  protocols(): string[];
  /** Bytes on the wire since the start, all connections together. */
  traffic(): { readonly sent: number; readonly received: number };
  /** Redials, exchanges records and rejoins gossip now. */
  heal(): Promise<MeshHealing>;
  /** Counters end in `_total`, the rest are gauges; bounded names, none of them a peer id. */
  stats(): Record<string, number>;
}
