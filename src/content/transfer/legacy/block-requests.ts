/** Single requests beside bitswap, one per stream. */
import type { Libp2p, Stream } from '@libp2p/interface';
import { peerIdFromString } from '@libp2p/peer-id';
import { lpStream } from '@libp2p/utils';
import { blockBytesMax } from '../../stores/block-source.ts';
import {
  type BlockRequests,
  type RequestHandler,
  requestBytesMax,
  requestMsMax,
  requestsMax,
} from '../transport.ts';

const protocol = '/bellwether/kubo-block/1.0.0';

const asError = (thrown: unknown): Error =>
  thrown instanceof Error ? thrown : new Error(String(thrown));

async function answerOn(stream: Stream, answer: RequestHandler): Promise<void> {
  const gone = new AbortController();
  const late = setTimeout(() => gone.abort(), requestMsMax);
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

export async function createBlockRequests(
  libp2p: Libp2p,
  onRequest: RequestHandler | null,
): Promise<BlockRequests> {
  if (onRequest !== null)
    await libp2p.handle(protocol, (stream) => answerOn(stream, onRequest), {
      maxInboundStreams: requestsMax,
      maxOutboundStreams: requestsMax,
    });
  const answering = new Set<string>();
  libp2p.addEventListener('peer:identify', ({ detail: { peerId, protocols } }) => {
    if (protocols.includes(protocol)) answering.add(peerId.toString());
  });
  libp2p.addEventListener('peer:disconnect', ({ detail }) => answering.delete(detail.toString()));

  return {
    peers: () => [...answering],
    ask: async (peer, request, signal) => {
      const how = { signal, maxOutboundStreams: requestsMax };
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
  };
}
