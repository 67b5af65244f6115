/**
 * The content thread's libp2p host, which runs bitswap with its own key and connections. The
 * private network key protects it as it protects the mesh, and only content hosts of certified
 * members are admitted (admission.ts).
 *
 * Bitswap's server answers wants, but block-server.ts sends the blocks. Of bitswap's client only
 * sending and receiving are used (`network` and `wantList`, public on the class in 3.2.3 but absent
 * from its interface). Its own want list broadcasts to every peer and never cancels, so every peer
 * would send every block.
 */
import { yamux } from '@chainsafe/libp2p-yamux';
import { type BitswapComponents, createBitswap } from '@helia/bitswap';
import { type Identify, identify } from '@libp2p/identify';
import type { Connection, Libp2p, PeerId, PrivateKey } from '@libp2p/interface';
import { peerIdFromPrivateKey, peerIdFromString } from '@libp2p/peer-id';
import { tcp } from '@libp2p/tcp';
import type { AbstractStream } from '@libp2p/utils';
import { createLibp2p } from 'libp2p';
import type { CID } from 'multiformats/cid';
import { assert } from '../../../base/assert.ts';
import { AgentError } from '../../../base/error.ts';
import { addressSorter, dialOpts, dialTargets } from '../../../mesh/pnet/dial-options.ts';
import { createHandshakeLimiter } from '../../../mesh/pnet/handshake-limiter.ts';
import { quietNoise } from '../../../mesh/pnet/noise.ts';
import { type OwnAddresses, ownAddresses } from '../../../mesh/pnet/own-addresses.ts';
import { createProtector } from '../../../mesh/pnet/protector.ts';
import { membersMax } from '../../../wire/configuration.ts';
import { createHandshakeWatch } from '../../../wire/handshake-watch.ts';
import type { NetworkKeys } from '../../../wire/network-key.ts';
import { blockKey } from '../../formats/cid-text.ts';
import { hasherOf } from '../../formats/hashers.ts';
import type { BlockStore } from '../../stores/block-store.ts';
import { type Admission, createAdmission } from '../admission.ts';
import { type BlockRequests, createBlockRequests } from './block-requests.ts';
import type { WireBlock } from './block-sender.ts';
import { type BlockServer, createBlockServer } from './block-server.ts';
import { reusingStreams } from './stream-reuse.ts';

const connectionsMax = 2 * membersMax; // a root lookup asks every member
const inboundPerSecondMax = 1000; // agents behind one address are not an attack
const inboundPendingMax = 1024; // total; handshake-limiter.ts limits each address
const messageTimeoutMs = 60_000;
/**
 * Limit on messages in flight to all peers. libp2p allows a thousand streams per peer. With a lower
 * total, one stalled peer would soon block the messages to all others.
 */
const sendingMax = 1024 * connectionsMax;
const questionBytesMax = 64 * 1024; // more than this is block data, not just wants

type Served = Pick<BlockStore, 'bytesOf' | 'get'>;

export type WantKind = 'have' | 'block' | 'cancel';

export interface Want {
  readonly cid: CID;
  readonly kind: WantKind;
}

export interface HostHandlers {
  /** Part of a block arrived. On a slow link, complete blocks arrive far apart. */
  onBytes(from: string): void;
  /** `cid` was computed from the bytes: they are verified. */
  onBlock(from: string, cid: CID, bytes: Uint8Array): void;
  onPresence(from: string, cid: CID, has: boolean): void;
  onLink(peer: string, connected: boolean): void;
}

/** A peer whose connection was refused. */
export interface RefusedPeer {
  readonly code: 'handshake-failed' | 'not-a-member';
  readonly address: string;
  readonly peer: string | null;
}

export interface ContentHost {
  readonly peerId: string;
  readonly requests: BlockRequests;
  start(handlers: HostHandlers): Promise<void>;
  stop(): Promise<void>;
  addresses(): string[];
  dial(peerId: string, addresses: readonly string[], timeoutMs: number): Promise<void>;
  connected(peerId: string): boolean;
  /** Sets the content hosts of certified members and disconnects all other peers. */
  setMembers(peers: readonly string[]): void;
  /** One message; rejects when it could not be sent. */
  send(peerId: string, wants: readonly Want[]): Promise<void>;
}

interface WantEntry {
  readonly cid: Uint8Array;
  readonly priority: number;
  readonly cancel: boolean;
  readonly wantType: 'WantBlock' | 'WantHave';
  readonly sendDontHave: boolean;
}

interface Message {
  full: boolean;
  pendingBytes: number;
  wantlist: Map<string, WantEntry>;
  blocks: Map<string, WireBlock>;
  blockPresences: Map<string, unknown>;
}

/** What we use of the class behind createBitswap. */
interface BitswapInside {
  readonly network: {
    sendMessage(peer: PeerId, message: Message, options?: unknown): Promise<void>;
    /** Takes a stream of messages; registered when bitswap starts. */
    _onStream(stream: Pick<AbstractStream, 'onData'>, connection: Connection): void;
  };
  readonly wantList: EventTarget;
  start(): Promise<void>;
  stop(): Promise<void>;
}

type BlockEvent = CustomEvent<{ sender: { toString(): string }; cid: CID; block: Uint8Array }>;
type PresenceEvent = CustomEvent<{ sender: { toString(): string }; cid: CID; has: boolean }>;

interface InboundGate {
  readonly admission: Admission;
  readonly onRefused: (refused: RefusedPeer) => void;
}

async function createHost(
  options: HostOptions,
  { admission, onRefused }: InboundGate,
): Promise<Libp2p<{ identify: Identify; ownAddresses: OwnAddresses }>> {
  const watch = createHandshakeWatch((address) =>
    onRefused({ code: 'handshake-failed', address, peer: null }),
  );
  const handshakes = createHandshakeLimiter();
  return createLibp2p({
    start: false,
    privateKey: options.privateKey,
    addresses: { listen: [...options.listen], announce: [...options.announce] },
    transports: [tcp({ dialOpts })],
    connectionEncrypters: [quietNoise()],
    streamMuxers: [yamux()],
    connectionProtector: createProtector(options.networkKeys, { watch }),
    connectionManager: {
      maxConnections: connectionsMax,
      inboundConnectionThreshold: inboundPerSecondMax,
      maxIncomingPendingConnections: inboundPendingMax,
      addressSorter,
    },
    connectionMonitor: { enabled: false },
    services: { identify: identify(), ownAddresses },
    // In a private network every address comes from a member, so none is filtered.
    connectionGater: {
      denyDialMultiaddr: () => false,
      denyDialPeer: (peer) => !admission.has(peer.toString()),
      denyInboundConnection: (connection) => !handshakes.admits(connection),
      denyInboundEncryptedConnection: async (peer, connection) => {
        watch.passed(connection);
        if (await admission.admits(peer.toString())) {
          handshakes.passed(connection);
          return false;
        }
        const address = connection.remoteAddr.toString();
        onRefused({ code: 'not-a-member', address, peer: peer.toString() });
        return true;
      },
    },
  });
}

function startBitswap(libp2p: Libp2p, store: Served): BitswapInside {
  libp2p.dialProtocol = reusingStreams(libp2p.dialProtocol.bind(libp2p));
  const server = createBlockServer({ libp2p, store });
  const components = {
    libp2p,
    logger: (libp2p as unknown as { logger: BitswapComponents['logger'] }).logger,
    blockstore: server.names,
    // The agent supplies all providers. There is no content routing.
    routing: { findProviders: async function* () {} },
    getHasher: (code: number) => {
      const hasher = hasherOf(code);
      if (hasher === null) throw new AgentError('bad-request', `hash 0x${code.toString(16)}`);
      return hasher;
    },
  };
  const made = createBitswap(components as unknown as BitswapComponents, {
    messageSendTimeout: messageTimeoutMs,
    messageReceiveTimeout: messageTimeoutMs,
    messageSendConcurrency: sendingMax,
    // Bitswap sees short CIDs as block data and would answer every want-have with the block.
    maxSizeReplaceHasWithBlock: 0,
  }) as unknown as BitswapInside;
  assert(typeof made.network?.sendMessage === 'function', 'bitswap has a network');
  assert(typeof made.network._onStream === 'function', 'bitswap takes streams');
  assert(made.wantList instanceof EventTarget, 'bitswap has a want list');
  sendBlocksApart(made, server);
  return made;
}

/** Takes the blocks out of outgoing messages and sends them our way (see block-server.ts). */
function sendBlocksApart({ network }: BitswapInside, server: BlockServer): void {
  const sendPlain = network.sendMessage.bind(network);
  network.sendMessage = async (peer, message, options) => {
    const named = [...message.blocks.values()];
    message.blocks.clear();
    const rest = message.blockPresences.size + message.wantlist.size;
    if (rest > 0 || message.full) await sendPlain(peer, message, options);
    const missing = named.length > 0 ? await server.send(peer, named) : [];
    if (missing.length > 0) await sendPlain(peer, messageOf([], missing));
  };
}

export interface HostOptions {
  readonly privateKey: PrivateKey;
  readonly listen: readonly string[];
  readonly announce: readonly string[];
  /** Called for every connection, because the keys may change while the host runs. */
  readonly networkKeys: () => NetworkKeys;
}

function messageOf(wants: readonly Want[], missing: readonly CID[] = []): Message {
  const wantlist = new Map<string, WantEntry>();
  for (const { cid, kind } of wants) {
    wantlist.set(blockKey(cid), {
      cid: cid.bytes,
      priority: 1,
      cancel: kind === 'cancel',
      wantType: kind === 'have' ? 'WantHave' : 'WantBlock',
      sendDontHave: kind !== 'cancel',
    });
  }
  const blockPresences = new Map(
    missing.map((cid) => [blockKey(cid), { cid: cid.bytes, type: 'DoNotHaveBlock' }]),
  );
  return { full: false, pendingBytes: 0, wantlist, blocks: new Map(), blockPresences };
}

/** Reports each arrival of block data on the stream, even of a partial block. */
export function noticeBytes(stream: Pick<AbstractStream, 'onData'>, onBytes: () => void): void {
  const take = stream.onData.bind(stream);
  let bytes = 0;
  stream.onData = (data) => {
    bytes += data.byteLength;
    if (bytes > questionBytesMax) onBytes();
    take(data);
  };
}

export async function createContentHost(
  deps: { store: Served; onRefused: (refused: RefusedPeer) => void },
  options: HostOptions,
): Promise<ContentHost> {
  const admission = createAdmission();
  const libp2p = await createHost(options, { admission, onRefused: deps.onRefused });
  const bitswap = startBitswap(libp2p, deps.store);
  /** Keyed by text, because peer ids come from gossip and may be malformed. */
  const linked = new Set<string>();

  function listenTo(handlers: HostHandlers): void {
    const { network } = bitswap;
    const accept = network._onStream;
    network._onStream = (stream, connection) => {
      const from = connection.remotePeer.toString();
      noticeBytes(stream, () => handlers.onBytes(from));
      accept(stream, connection);
    };
    bitswap.wantList.addEventListener('block', (event) => {
      const { sender, cid, block } = (event as BlockEvent).detail;
      handlers.onBlock(sender.toString(), cid, block);
    });
    bitswap.wantList.addEventListener('presence', (event) => {
      const { sender, cid, has } = (event as PresenceEvent).detail;
      handlers.onPresence(sender.toString(), cid, has);
    });
    libp2p.addEventListener('peer:connect', ({ detail: peer }) => {
      linked.add(peer.toString());
      handlers.onLink(peer.toString(), true);
    });
    libp2p.addEventListener('peer:disconnect', ({ detail: peer }) => {
      linked.delete(peer.toString());
      handlers.onLink(peer.toString(), false);
    });
  }

  return {
    peerId: peerIdFromPrivateKey(options.privateKey).toString(),
    requests: createBlockRequests(libp2p),
    start: async (handlers) => {
      listenTo(handlers);
      await libp2p.start();
      await bitswap.start();
    },
    setMembers: (peers) => {
      admission.set(peers);
      for (const connection of libp2p.getConnections())
        if (!admission.has(connection.remotePeer.toString()))
          connection.abort(new Error('no certified member has this content host any more'));
    },
    stop: async () => {
      admission.stop();
      await bitswap.stop();
      await libp2p.stop();
    },
    addresses: libp2p.services.ownAddresses.list,
    dial: async (peerId, addresses, timeoutMs) => {
      const targets = addresses.flatMap((address) => dialTargets(address, peerId));
      await libp2p.dial(targets, { signal: AbortSignal.timeout(timeoutMs) });
    },
    connected: (peerId) => linked.has(peerId),
    send: (peerId, wants) =>
      bitswap.network.sendMessage(peerIdFromString(peerId), messageOf(wants)),
  };
}
