/**
 * The handlers of inbound protocols: consensus frames, calls and byte streams. The mesh answers
 * gossip and instance calls itself, and passes everything else to the agent.
 */
import type { PeerId } from '#base/brand.ts';
import { type FrameLimit, frameBytesMax } from '#base/wire/encoding/frame.ts';
import type { MeshHandlers } from './api.ts';
import { takeBytes } from './byte-stream.ts';
import { serveCalls } from './caller.ts';
import { type Gossiper, isExchange } from './gossip.ts';
import type { Host } from './host.ts';
import { type Instances, isInstanceRequest } from './instances.ts';
import { pacerOf } from './pacer.ts';
import { type PeerStreams, readFrames } from './peer-streams.ts';
import { bytesProtocol, callProtocol, frameProtocol } from './protocols.ts';

const framesInMax = 4;
/** The long-lived one, the pacer's pings, and questions about the peer's instance. */
const callsInMax = 4;
const bytesInMax = 8;
/**
 * A smaller limit for peers without a certificate, who are checked only once a frame is complete.
 */
const unauthenticatedFrameBytesMax = 128 * 1024;

export interface Serving {
  readonly lines: (peer: PeerId) => PeerStreams;
  readonly gossip: Gossiper;
  readonly instances: Instances;
  readonly counts: { frames_received_total: number };
}

/** Registers the protocols with the host. */
export async function serve(host: Host, handlers: MeshHandlers, serving: Serving): Promise<void> {
  const { lines, gossip, instances, counts } = serving;
  const onRequest: MeshHandlers['onRequest'] = (from, name, body) => {
    if (isExchange(name)) return gossip.answer(from, name, body);
    if (isInstanceRequest(name)) return instances.answer(from, name, body);
    return handlers.onRequest(from, name, body);
  };
  const limitOf =
    (from: PeerId): FrameLimit =>
    (length) =>
      length <= unauthenticatedFrameBytesMax || handlers.knows(from)
        ? frameBytesMax
        : unauthenticatedFrameBytesMax;
  const onFrame: MeshHandlers['onFrame'] = (from, frame) => {
    counts.frames_received_total += 1;
    handlers.onFrame(from, frame);
  };
  await host.handle(
    frameProtocol,
    (stream, connection) => {
      const from = connection.remotePeer.toString();
      readFrames(stream, from, onFrame, limitOf(from));
    },
    { maxInboundStreams: framesInMax },
  );
  await host.handle(
    callProtocol,
    (stream, connection) => {
      const from = connection.remotePeer.toString();
      const { load } = lines(from);
      const pacer = pacerOf(connection);
      serveCalls(stream, { from, onRequest, load, limit: limitOf(from), pacer });
    },
    { maxInboundStreams: callsInMax },
  );
  await host.handle(
    bytesProtocol,
    (stream, connection) => {
      const from = connection.remotePeer.toString();
      return takeBytes(stream, from, handlers.onStream, limitOf(from));
    },
    { maxInboundStreams: bytesInMax },
  );
}
