/**
 * libp2p's WebSocket transport under the rules for strangers' addresses. It dials with the global
 * class and no options, so this replaces that class. Call it only in the network's own process.
 */
import { webSockets } from '@libp2p/websockets';
import { WebSocket } from 'ws';
import type { Ms } from '#base/brand.ts';
import { notePause, pauseTextOf } from '../sources/rate-limit.ts';
import type { AddressPolicy } from './addresses.ts';

/** A frame of Noise has at most 64 KiB. */
const messageBytesMax = 1024 * 1024;
const handshakeMsMax: Ms = 20_000;

export function guardedWebSockets({ lookup }: AddressPolicy): ReturnType<typeof webSockets> {
  const options = {
    lookup,
    maxPayload: messageBytesMax,
    handshakeTimeout: handshakeMsMax,
    perMessageDeflate: false,
  };

  class GuardedWebSocket extends WebSocket {
    constructor(url: string) {
      const paused = pauseTextOf(url);
      if (paused !== null) throw new Error(paused);
      super(url, options);
      // Otherwise ws would read on until the peer agrees to close.
      this.on('error', () => this.terminate());
      this.once('unexpected-response', (_, { statusCode, headers }) => {
        if (statusCode === 429) notePause(url, headers['retry-after']);
        this.emit('error', new Error(`HTTP ${statusCode}`));
      });
    }

    /** libp2p resets a connection with the code 1006, which may not be sent. */
    override close(code?: number): void {
      if (code === 1006) this.terminate();
      else super.close(code);
    }
  }

  Object.assign(globalThis, { WebSocket: GuardedWebSocket });
  return (components) => {
    const transport = webSockets()(components);
    const dial = transport.dial.bind(transport);
    // Its error hides the reason, whose event is the cause.
    transport.dial = (...given) =>
      dial(...given).catch((thrown: { cause?: { error?: unknown } }) =>
        Promise.reject(thrown.cause?.error ?? thrown),
      );
    return transport;
  };
}
