/**
 * Bitswap on a libp2p host, for members of release 0.2.0 and older. The private network key
 * protects it as it protects the mesh. Its inbound connections come from the content port.
 *
 * Bitswap's server answers wants, but block-server.ts sends the blocks. Of bitswap's client only
 * sending and receiving are used (`network` and `wantList`, public on its class but absent
 * from its interface). Its own want list broadcasts to every peer and never cancels, so every peer
 * would send every block.
 */
import type { Server, Socket } from 'node:net';
import { yamux } from '@chainsafe/libp2p-yamux';
import { type BitswapComponents, type BitswapOptions, withBitswap } from '@helia/bitswap';
import { type Identify, identify } from '@libp2p/identify';
import type { Libp2p, Listener, PeerId, Stream } from '@libp2p/interface';
import { peerIdFromString } from '@libp2p/peer-id';
import { tcp } from '@libp2p/tcp';
import type { AbstractStream } from '@libp2p/utils';
import { multiaddr } from '@multiformats/multiaddr';
import { createLibp2p } from 'libp2p';
import type { CID } from 'multiformats/cid';
import { assert, present } from '../../../base/assert.ts';
import type { Ms } from '../../../base/brand.ts';
import { AgentError } from '../../../base/error.ts';
import { addressSorter, dialOpts, dialTargets } from '../../../mesh/pnet/dial-options.ts';
import { createHandshakeLimiter } from '../../../mesh/pnet/handshake-limiter.ts';
import { quietNoise } from '../../../mesh/pnet/noise.ts';
import { createProtector } from '../../../mesh/pnet/protector.ts';
import { watchedConnectionOf } from '../../../mesh/pnet/watched-connection.ts';
import { membersMax } from '../../../wire/configuration.ts';
import { createHandshakeWatch } from '../../../wire/handshake-watch.ts';
import { blockKey } from '../../formats/cid-text.ts';
import { hasherOf } from '../../formats/hashers.ts';
import type { HostHandlers, ServedBlocks, Transport, TransportDeps, Want } from '../transport.ts';
import { createBlockRequests } from './block-requests.ts';
import type { WireBlock } from './block-sender.ts';
import { bitswapProtocol } from './block-sender.ts';
import { type BlockServer, createBlockServer } from './block-server.ts';

const connectionsMax = 2 * membersMax; // a root lookup asks every member
const inboundPerSecondMax = 1000; // agents behind one address are not an attack
const inboundPendingMax = 1024; // total; handshake-limiter.ts limits each address
const messageTimeoutMs = 60_000;
/** Limit on messages in flight to one peer, for which libp2p allows this many streams. */
const peerSendingMax = 1024;
/** With a lower total, one stalled peer would soon block the messages to all others. */
const sendingMax = peerSendingMax * connectionsMax;
const questionBytesMax = 64 * 1024; // more than this is block data, not just wants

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

/** What we use of the class behind `Bitswap`. */
interface BitswapInside {
  readonly network: {
    sendMessage(peer: PeerId, message: Message, options?: unknown): Promise<void>;
  };
  readonly wantList: EventTarget;
  stop(): Promise<void>;
}

type BlockEvent = CustomEvent<{ sender: { toString(): string }; cid: CID; block: Uint8Array }>;
type PresenceEvent = CustomEvent<{ sender: { toString(): string }; cid: CID; has: boolean }>;

interface Services extends Record<string, unknown> {
  readonly identify: Identify;
  readonly listener: Listener;
}

/** What we use of the class behind a TCP listener. */
interface ListenerInside {
  readonly server: Server;
  onSocket(socket: Socket): void;
}

function createHost(deps: TransportDeps): Promise<Libp2p<Services>> {
  const { admission, onRefused } = deps;
  const watch = createHandshakeWatch((address) =>
    onRefused({ code: 'handshake-failed', address, peer: null }),
  );
  const handshakes = createHandshakeLimiter();
  return createLibp2p<Services>({
    start: false,
    privateKey: deps.privateKey,
    transports: [tcp({ dialOpts })],
    connectionEncrypters: [quietNoise()],
    streamMuxers: [yamux()],
    connectionProtector: createProtector(deps.networkKeys, { watch }),
    connectionManager: {
      maxConnections: connectionsMax,
      inboundConnectionThreshold: inboundPerSecondMax,
      maxIncomingPendingConnections: inboundPendingMax,
      addressSorter,
    },
    connectionMonitor: { enabled: false },
    services: {
      identify: identify(),
      listener: (components) => tcp()(components).createListener({ upgrader: components.upgrader }),
    },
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

type Helia = Parameters<typeof withBitswap>[0];
type Mixin = Parameters<Helia['addMixin']>[0];

/**
 * The library exports bitswap only as a mixin of a Helia node. The mixin needs just these
 * components of such a node, and hands it a block broker that holds the started bitswap.
 */
async function startWithoutHelia(
  components: object,
  options: BitswapOptions,
): Promise<BitswapInside> {
  let mixin: Mixin | undefined;
  let bitswap: BitswapInside | undefined;
  const node = {
    ...components,
    status: 'starting',
    hasBlockBroker: () => false,
    addMixin: (added: Mixin) => {
      mixin = added;
    },
    addBlockBroker: (broker: { bitswap?: BitswapInside }) => {
      bitswap = broker.bitswap;
    },
  } as unknown as Helia;
  withBitswap(node, options);
  await mixin?.start?.(node);
  return present(bitswap, "the block broker's bitswap");
}

async function startBitswap(libp2p: Libp2p, store: ServedBlocks): Promise<BitswapInside> {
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
  const made = await startWithoutHelia(components, {
    messageSendTimeout: messageTimeoutMs,
    messageReceiveTimeout: messageTimeoutMs,
    messageSendConcurrency: sendingMax,
    // By default, the answer to a question would wait for the blocks of an earlier message.
    sendBlocksConcurrency: peerSendingMax,
    sendBlocksMaxQueueLength: 2 * peerSendingMax,
    // Bitswap sees short CIDs as block data and would answer every want-have with the block.
    maxSizeReplaceHasWithBlock: 0,
  });
  assert(typeof made.network?.sendMessage === 'function', 'bitswap has a network');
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

/** A listener takes sockets only once it has listened, so it does that briefly on loopback. */
async function activate(listener: Listener): Promise<ListenerInside> {
  const inside = listener as unknown as ListenerInside;
  assert(typeof inside.onSocket === 'function', 'a TCP listener takes sockets');
  await listener.listen(multiaddr('/ip4/127.0.0.1/tcp/0'));
  inside.server.close();
  return inside;
}

/** A stream is closed at this age, long before an idle one would time out at its receiver. */
const ageMsMax: Ms = 2000;

type Dial = Libp2p['dialProtocol'];

/**
 * Lets bitswap messages share streams. Bitswap opens a stream for each message, and negotiating it
 * costs far more than a small message does. A receiver reads a stream to its end, so a stream whose
 * sender has finished can carry the next message to that peer. Wraps `dial`. Closing a bitswap
 * stream then returns it for reuse.
 */
export function reusingStreams(dial: Dial): Dial {
  const idle = new Map<string, Stream>();

  function makeReusable(stream: Stream, peer: string): void {
    const close = stream.close.bind(stream);
    let isOld = false;
    stream.close = async (options) => {
      const isSpare = isOld || idle.has(peer) || stream.writeBufferLength > 0;
      if (isSpare) await close(options);
      else idle.set(peer, stream);
    };
    setTimeout(() => {
      isOld = true;
      if (idle.get(peer) !== stream) return;
      idle.delete(peer);
      close({ signal: AbortSignal.timeout(ageMsMax) }).catch((error: Error) => stream.abort(error));
    }, ageMsMax).unref();
  }

  return async (target, protocols, options) => {
    if (protocols !== bitswapProtocol) return dial(target, protocols, options);
    const peer = target.toString();
    const kept = idle.get(peer);
    idle.delete(peer);
    if (kept?.status === 'open' && kept.writeStatus === 'writable') return kept;
    const stream = await dial(target, protocols, options);
    makeReusable(stream, peer);
    return stream;
  };
}

export async function startBitswapTransport(deps: TransportDeps): Promise<Transport> {
  const { admission } = deps;
  const libp2p = await createHost(deps);
  const requests = await createBlockRequests(libp2p, deps.onRequest);
  await libp2p.start();
  const bitswap = await startBitswap(libp2p, deps.store);
  /** Keyed by text, because peer ids come from gossip and may be malformed. */
  const linked = new Set<string>();

  function listenTo(handlers: HostHandlers): void {
    libp2p.use(bitswapProtocol, (stream, connection, next) => {
      const from = connection.remotePeer.toString();
      if (stream.direction === 'inbound')
        noticeBytes(stream as AbstractStream, () => handlers.onBytes(from));
      next(stream, connection);
    });
    bitswap.wantList.addEventListener('block', (event) => {
      const { sender, cid, block } = (event as BlockEvent).detail;
      handlers.onBlock(sender.toString(), cid, block);
    });
    bitswap.wantList.addEventListener('presence', (event) => {
      const { sender, cid, has } = (event as PresenceEvent).detail;
      handlers.onPresence(sender.toString(), cid, has);
    });
    libp2p.addEventListener('connection:open', ({ detail: connection }) => {
      if (connection.status !== 'open') return;
      deps.watch.add(watchedConnectionOf(connection));
      linked.add(connection.remotePeer.toString());
      handlers.onLink(connection.remotePeer.toString(), true);
    });
    libp2p.addEventListener('connection:close', ({ detail: { remotePeer } }) => {
      if (libp2p.getConnections(remotePeer).some(({ status }) => status === 'open'))
        handlers.onWantsLost(remotePeer.toString());
    });
    libp2p.addEventListener('peer:disconnect', ({ detail: peer }) => {
      linked.delete(peer.toString());
      handlers.onLink(peer.toString(), false);
    });
  }

  // No connection exists before the listener is active.
  listenTo(deps.handlers);
  const listener = await activate(libp2p.services.listener);

  return {
    ...requests,
    // libp2p limits its pending handshakes itself.
    accept: async (socket) => {
      listener.onSocket(socket);
      socket.resume();
    },
    dropStrangers: () => {
      for (const connection of libp2p.getConnections())
        if (!admission.has(connection.remotePeer.toString()))
          connection.abort(new Error('no certified member has this content host any more'));
    },
    stop: async () => {
      await libp2p.services.listener.close();
      await bitswap.stop();
      await libp2p.stop();
    },
    dial: async (peerId, addresses, timeoutMs) => {
      const targets = addresses.flatMap((address) => dialTargets(address, peerId));
      await libp2p.dial(targets, { signal: AbortSignal.timeout(timeoutMs) });
    },
    connected: (peerId) => linked.has(peerId),
    send: (peerId, wants) =>
      bitswap.network.sendMessage(peerIdFromString(peerId), messageOf(wants)),
  };
}
