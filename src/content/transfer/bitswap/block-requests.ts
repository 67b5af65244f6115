/**
 * Single requests between content hosts, one per stream, beside bitswap. Only nodes with a kubo
 * answer them (sources/member-kubos.ts).
 */
import type { Libp2p, Stream } from '@libp2p/interface';
import { peerIdFromString } from '@libp2p/peer-id';
import { lpStream } from '@libp2p/utils';
import type { Ms } from '../../../base/brand.ts';
import { blockBytesMax } from '../../stores/block-source.ts';

const protocol = '/bellwether/kubo-block/1.0.0';
const streamsMax = 1024;
const requestBytesMax = 256;
/** A request and its answer must end within this time. */
const streamMsMax: Ms = 120_000;

type Answer = (request: Uint8Array, gone: AbortSignal) => Promise<Uint8Array>;

export interface BlockRequests {
  /** The connected members that answer requests. */
  peers(): string[];
  ask(peer: string, request: Uint8Array, signal: AbortSignal): Promise<Uint8Array>;
  serve(answer: Answer): Promise<void>;
}

const asError = (thrown: unknown): Error =>
  thrown instanceof Error ? thrown : new Error(String(thrown));

async function answerOn(stream: Stream, answer: Answer): Promise<void> {
  const gone = new AbortController();
  const late = setTimeout(() => gone.abort(), streamMsMax);
  stream.addEventListener('close', () => gone.abort());
  const { signal } = gone;
  try {
    const framed = lpStream(stream, { maxDataLength: requestBytesMax });
    const request = await framed.read({ signal });
    await framed.write(await answer(request.subarray(), signal), { signal });
    await stream.close({ signal });
  } catch (thrown) {
    stream.abort(asError(thrown));
  } finally {
    clearTimeout(late);
  }
}

export function createBlockRequests(libp2p: Libp2p): BlockRequests {
  const answering = new Set<string>();
  libp2p.addEventListener('peer:identify', ({ detail: { peerId, protocols } }) => {
    if (protocols.includes(protocol)) answering.add(peerId.toString());
  });
  libp2p.addEventListener('peer:disconnect', ({ detail }) => answering.delete(detail.toString()));

  return {
    peers: () => [...answering],
    ask: async (peer, request, signal) => {
      const how = { signal, maxOutboundStreams: streamsMax };
      const stream = await libp2p.dialProtocol(peerIdFromString(peer), protocol, how);
      try {
        const limits = { maxDataLength: blockBytesMax + 1, maxBufferSize: 2 * blockBytesMax };
        const framed = lpStream(stream, limits);
        await framed.write(request, { signal });
        const answer = (await framed.read({ signal })).subarray();
        await stream.close({ signal });
        return answer;
      } catch (thrown) {
        stream.abort(asError(thrown));
        throw thrown;
      }
    },
    serve: (answer) =>
      libp2p.handle(protocol, (stream) => answerOn(stream, answer), {
        maxInboundStreams: streamsMax,
        maxOutboundStreams: streamsMax,
      }),
  };
}
