/**
 * Asks single peers for blocks by Bitswap. It has no server: the wants of others get no answer. A
 * block is recognised by its hash, so a wrong one never answers a want. A peer that sends too much
 * that nobody wants is disconnected.
 */
import type { Connection, Libp2p, Stream } from '@libp2p/interface';
import { LengthPrefixedDecoder } from '@libp2p/utils';
import { CID } from 'multiformats/cid';
import type { Ms } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import { createMutex } from '#base/system/mutex.ts';
import { type BlockKey, blockKey, rawCode } from '../../ipld/cid-text.ts';
import { hasherOf } from '../../ipld/hashers.ts';
import { blockBytesMax } from '../../stores/block-source.ts';
import { type Waiters, waitAmong } from '../waiters.ts';
import { decodeAnswers, encodeWants, type WantEntry } from './bitswap-messages.ts';

const protocol = '/ipfs/bitswap/1.2.0';
/** kubo opens a stream for each message. */
const streamsMax = 256;
/** Includes the messages that have arrived only in part. */
const unwantedBytesMax = 16 * blockBytesMax;
/** Some receivers end a stream after five seconds. */
const streamAgeMsMax: Ms = 2000;
/** Wants and cancels within this time are sent in one message. */
const batchMs: Ms = 4;
/** On a slow link a new stream's negotiation waits behind the blocks that the peer is sending. */
const openMsMax: Ms = 300_000;

type OnBytes = (count: number) => void;

/** The verified block, or null if the peer lacks it. `onBytes` counts all that the peer sends. */
export type AskPeer = (
  connection: Connection,
  cid: CID,
  signal: AbortSignal,
  onBytes?: OnBytes,
) => Promise<Uint8Array | null>;

function createPeer(connection: Connection) {
  const wants = new Map<BlockKey, Waiters<Uint8Array | null>>();
  const inOrder = createMutex();
  const queued: WantEntry[] = [];
  let sender: { readonly stream: Stream; readonly untilMs: Ms } | null = null;
  let unwantedBytes = 0;
  /** The progress listeners, each with its number of pending requests. */
  const listeners = new Map<OnBytes, number>();

  function fail(thrown: unknown): void {
    for (const waiters of wants.values()) for (const waiter of waiters) waiter.reject(thrown);
    wants.clear();
  }

  function disconnect(thrown: unknown): void {
    fail(thrown);
    connection.abort(asAgentError(thrown));
  }

  async function flush(): Promise<void> {
    if (sender?.stream.status !== 'open' || performance.now() > sender.untilMs) {
      const options = { signal: AbortSignal.timeout(openMsMax) };
      await sender?.stream.close(options).catch(() => undefined);
      const stream = await connection.newStream(protocol, options);
      sender = { stream, untilMs: performance.now() + streamAgeMsMax };
    }
    sender.stream.send(encodeWants(queued.splice(0)));
  }

  function send(entry: WantEntry): void {
    if (queued.push(entry) === 1) setTimeout(() => inOrder(flush).catch(disconnect), batchMs);
  }

  function resolveWant(key: BlockKey, bytes: Uint8Array | null): boolean {
    for (const waiter of wants.get(key) ?? []) waiter.resolve(bytes);
    return wants.delete(key);
  }

  async function onMessage(message: Uint8Array): Promise<void> {
    const { blocks, missing } = decodeAnswers(message);
    // The peer remembers such a want, and would send the block once it has it.
    for (const cid of missing) if (resolveWant(blockKey(cid), null)) send({ cid, isCancel: true });
    for (const { code, size, bytes } of blocks) {
      const digest = await hasherOf(code)?.digest(bytes, { truncate: size });
      if (digest?.size === size && resolveWant(blockKey(CID.createV1(rawCode, digest)), bytes))
        unwantedBytes = Math.max(0, unwantedBytes - bytes.length);
    }
  }

  async function read(stream: Stream): Promise<void> {
    const limits = { maxDataLength: blockBytesMax, maxBufferSize: 2 * blockBytesMax };
    const decoder = new LengthPrefixedDecoder(limits);
    // libp2p's iterator misses an end that came before it began. All data is then in one chunk.
    const hasEnded = stream.remoteWriteStatus === 'closed';
    try {
      for await (const chunk of hasEnded && stream.readBufferLength === 0 ? [] : stream) {
        unwantedBytes += chunk.byteLength;
        if (unwantedBytes > unwantedBytesMax) throw new Error('it sends what nobody has asked for');
        for (const onBytes of listeners.keys()) onBytes(chunk.byteLength);
        for (const message of decoder.decode(chunk))
          if (wants.size > 0) await onMessage(message.subarray());
        if (hasEnded) break;
      }
      await stream.close();
    } catch (thrown) {
      // A peer may reset a stream that it no longer needs.
      if (stream.status !== 'reset') disconnect(thrown);
    }
  }

  function ask(cid: CID, signal: AbortSignal): Promise<Uint8Array | null> {
    const key = blockKey(cid);
    const waiters: Waiters<Uint8Array | null> = wants.get(key) ?? new Set();
    if (!wants.has(key)) send({ cid, isCancel: false });
    wants.set(key, waiters);
    return waitAmong(waiters, signal, () => {
      if (waiters.size === 0 && wants.delete(key)) send({ cid, isCancel: true });
    });
  }

  /** Returns a function that removes the listener. */
  function listen(onBytes: OnBytes): () => void {
    listeners.set(onBytes, (listeners.get(onBytes) ?? 0) + 1);
    return () => {
      const left = (listeners.get(onBytes) ?? 1) - 1;
      if (left === 0) listeners.delete(onBytes);
      else listeners.set(onBytes, left);
    };
  }

  return { ask, read, fail, listen };
}

export async function startBitswapClient(libp2p: Libp2p): Promise<AskPeer> {
  const peers = new Map<string, ReturnType<typeof createPeer>>();

  function peerOf(connection: Connection): ReturnType<typeof createPeer> {
    if (connection.status !== 'open') throw new Error('the connection has ended');
    const id = `${connection.remotePeer}`;
    const peer = peers.get(id) ?? createPeer(connection);
    peers.set(id, peer);
    return peer;
  }

  libp2p.addEventListener('connection:close', ({ detail: { remotePeer } }) => {
    peers.get(`${remotePeer}`)?.fail(new Error('the connection has ended'));
    peers.delete(`${remotePeer}`);
  });
  await libp2p.handle(protocol, (stream, connection) => peerOf(connection).read(stream), {
    maxInboundStreams: streamsMax,
  });
  return async (connection, cid, signal, onBytes) => {
    const peer = peerOf(connection);
    return peer.ask(cid, signal).finally(onBytes && peer.listen(onBytes));
  };
}
