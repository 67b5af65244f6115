/**
 * A libp2p stream emits `idle` after every write, and a frame passes three streams. Only a stream
 * that is closing listens for it, so this drops such events before they are made.
 */
import type { MessageStream } from '@libp2p/interface';

export type Emitter = Pick<MessageStream, 'listenerCount' | 'safeDispatchEvent'>;

export function dropUnheardEvents(stream: Emitter): void {
  const dispatch = stream.safeDispatchEvent.bind(stream);
  stream.safeDispatchEvent = (type, detail) =>
    stream.listenerCount(type) === 0 || dispatch(type, detail);
}
