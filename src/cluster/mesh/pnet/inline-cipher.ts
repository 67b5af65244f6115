/**
 * Applies the private network's cipher inside the socket's own stream. @libp2p/pnet adds a second
 * stream, and every message would pass the buffers and events of both.
 *
 * The cipher has one WebAssembly memory per thread. It grows with the largest chunk and with every
 * cipher state, and once it has grown it grows again at each switch between states, until it
 * throws. So chunks stay far below its initial size, and a closed connection releases its two
 * states.
 */
import type { MultiaddrConnection } from '@libp2p/interface';
import type { AbstractMultiaddrConnection } from '@libp2p/utils';
import type { Xor } from 'xsalsa20';
import { assert } from '#base/assert.ts';
import { dropUnheardEvents } from './unheard-events.ts';

/** Ciphered at once; reads of a socket are no larger. */
const pieceBytesMax = 64 * 1024;
/** A destroyed socket may still emit data that it had read. */
const freeAfterMs = 30_000;

export interface Ciphers {
  readonly inbound: Xor;
  readonly outbound: Xor;
}

/** The part of a socket's stream that this depends on; checked at run time. */
type Inside = Pick<AbstractMultiaddrConnection, 'sendData' | 'onData' | 'maxMessageSize'> & {
  /** The bytes that arrived before a listener was attached. */
  readonly readBuffer: Parameters<AbstractMultiaddrConnection['sendData']>[0];
};
export type SocketStream = MultiaddrConnection & Inside;

function hasInside(connection: object): connection is Inside {
  const { sendData, onData, readBuffer } = connection as Partial<Inside>;
  return (
    typeof sendData === 'function' &&
    typeof onData === 'function' &&
    typeof readBuffer?.consume === 'function' &&
    typeof readBuffer.append === 'function'
  );
}

/** Throws if a libp2p release changes these internals, so that every mesh test fails. */
export function socketStreamOf(connection: MultiaddrConnection): SocketStream {
  assert(hasInside(connection), 'a socket passes its bytes through sendData and onData');
  return connection;
}

/** From here on `stream` takes and gives the plain bytes, beginning with those that wait in it. */
export function cipherInline(stream: SocketStream, { inbound, outbound }: Ciphers): void {
  const write = stream.sendData.bind(stream);
  const take = stream.onData.bind(stream);
  dropUnheardEvents(stream);
  stream.maxMessageSize = pieceBytesMax;
  stream.sendData = (data) => {
    const bytes = outbound.update(data.subarray());
    data.consume(data.byteLength);
    data.append(bytes);
    const result = write(data);
    // The stream would send any rest again, encrypted a second time.
    assert(result.sentBytes === bytes.length, 'a socket takes a single piece whole');
    return result;
  };
  stream.onData = (data) => take(inbound.update(data.subarray()));
  const waiting = [...stream.readBuffer];
  stream.readBuffer.consume(stream.readBufferLength);
  for (const piece of waiting) stream.readBuffer.append(inbound.update(piece));
  const free = (): void => {
    inbound.finalize();
    outbound.finalize();
  };
  stream.addEventListener('close', () => setTimeout(free, freeAfterMs).unref(), {
    once: true,
  });
}
