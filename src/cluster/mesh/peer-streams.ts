/**
 * The long-lived streams to a peer: one for heartbeats and votes, one for the consensus frames that
 * carry entries, and one for calls. The last two are paced, so no write delays a heartbeat.
 */
import type { Connection, Stream } from '@libp2p/interface';
import type { PeerId } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import { createFrameDecoder, type FrameLimit } from '#base/wire/encoding/frame.ts';
import type { Lane } from './api.ts';
import { type Asker, createAsker } from './caller.ts';
import { type Channel, createChannel } from './channel.ts';
import { callProtocol, frameProtocol } from './protocols.ts';

/** Consensus frames that wait for a peer; more are dropped, consensus sends again. */
const frameBytesQueuedMax = 16 * 1024 * 1024;
const callBytesQueuedMax = 16 * 1024 * 1024;

export interface PeerStreams {
  /** Opens the stream for heartbeats and votes. */
  connected(): void;
  /** Opens the stream for entries before its first frame. */
  openBulk(): void;
  /** False if the frame is dropped. */
  send(frame: Uint8Array, lane: Lane): boolean;
  readonly asker: Asker;
  /** Requests of the peer being worked on here. */
  readonly load: { count: number };
  close(): void;
}

export function createPeerStreams(
  connection: () => Connection | null,
  onDropped: (frames: number) => void,
): PeerStreams {
  const asker = createAsker(() => calls);
  const framesChannel = (isPaced: boolean): Channel =>
    createChannel(
      { connection, onClose: onDropped },
      { protocol: frameProtocol, bytesQueuedMax: frameBytesQueuedMax, isPaced },
    );
  const lanes = { urgent: framesChannel(false), bulk: framesChannel(true) };
  const calls = createChannel(
    { connection, onOpen: (stream) => asker.attach(stream), onClose: () => asker.lost() },
    { protocol: callProtocol, bytesQueuedMax: callBytesQueuedMax, isPaced: true },
  );
  return {
    connected: lanes.urgent.connected,
    openBulk: lanes.bulk.open,
    send: (frame, lane) => lanes[lane].send(frame),
    asker,
    load: { count: 0 },
    close() {
      lanes.urgent.close();
      lanes.bulk.close();
      calls.close();
      asker.lost();
    },
  };
}

/** Reads the consensus frames of one incoming stream, in order and without deferring. */
export function readFrames(
  stream: Stream,
  from: PeerId,
  onFrame: (from: PeerId, frame: Uint8Array) => void,
  limit: FrameLimit,
): void {
  const decoder = createFrameDecoder(limit);
  stream.addEventListener('message', ({ data }) => {
    let frames: Uint8Array[];
    try {
      frames = decoder.push(data.subarray());
    } catch (thrown) {
      stream.abort(asAgentError(thrown));
      return;
    }
    for (const frame of frames) onFrame(from, frame);
  });
  stream.addEventListener('remoteCloseWrite', () => stream.abort(new Error('sender closed')));
}
