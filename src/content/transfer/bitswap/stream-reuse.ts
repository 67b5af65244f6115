/**
 * Lets bitswap messages share streams. Bitswap opens a stream for each message, and negotiating it
 * costs far more than a small message does. A receiver reads a stream to its end, so a stream whose
 * sender has finished can carry the next message to that peer.
 */
import type { Libp2p, Stream } from '@libp2p/interface';
import type { Ms } from '../../../base/brand.ts';
import { bitswapProtocol } from './block-sender.ts';

/** A stream is closed at this age, long before an idle one would time out at its receiver. */
const ageMsMax: Ms = 2000;

type Dial = Libp2p['dialProtocol'];

/** Wraps `dial`. Closing a bitswap stream then returns it for reuse. */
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
