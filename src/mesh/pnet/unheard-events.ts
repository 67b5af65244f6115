/**
 * Streams of libp2p tell after each write that nothing is left to write. Hardly ever does anybody
 * listen, and making and passing on an event costs the same then.
 */
import type { MessageStream } from '@libp2p/interface';

/** From here on `stream` makes an event only where somebody listens. */
export function spareUnheardEvents(stream: MessageStream): void {
  const tell = stream.safeDispatchEvent.bind(stream);
  stream.safeDispatchEvent = (type, detail) =>
    stream.listenerCount(type) === 0 || tell(type, detail);
}
