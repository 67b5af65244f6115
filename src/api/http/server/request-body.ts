/** Reads the streamed body of an upload, and notices a client that leaves. */

import type { IncomingMessage } from 'node:http';
import { finished, PassThrough, type Readable } from 'node:stream';
import type { FastifyReply } from 'fastify';
import { AgentError } from '#base/error.ts';
import { swept } from '#base/system/buffer-sweeper.ts';

const brokenOff = 'the body broke off before its end';

/** A truncated body is the client's error, not an internal one. */
export async function* whole(content: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
  try {
    yield* swept(content);
  } catch (cause) {
    throw new AgentError('bad-request', brokenOff, { cause });
  }
}

/**
 * Passes the body on as a separate stream, and drains the request if the reader stops early. Many
 * clients send the whole body before they read the response, and then reuse the connection.
 */
export async function reading<T>(
  request: Readable,
  use: (body: Readable) => Promise<T>,
): Promise<T> {
  const body = new PassThrough();
  request.pipe(body);
  finished(request, () => {
    if (!request.readableEnded) body.destroy();
  });
  try {
    return await use(body);
  } catch (thrown) {
    // A wrong checksum has ended the body, and its reader knows only that it broke off.
    throw request.errored instanceof AgentError ? request.errored : thrown;
  } finally {
    request.unpipe(body);
    request.resume();
  }
}

const smallBytesMax = 64 * 1024;

export const hasSmallBody = ({ headers }: IncomingMessage): boolean =>
  Number(headers['content-length']) <= smallBytesMax;

/** Reads a small body as one buffer, which takes a fraction of the steps of a stream. */
export function readSmallBody(request: Readable): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const pieces: Buffer[] = [];
    function onClose(): void {
      if (!request.readableEnded) reject(new AgentError('bad-request', brokenOff));
    }
    request.on('data', (piece: Buffer) => pieces.push(piece));
    request.on('end', () => resolve(Buffer.concat(pieces)));
    request.on('close', onClose);
    if (request.destroyed) onClose();
  });
}

const clientGone = new AgentError('stopped', 'the client has gone');

const goneSignals = new WeakMap<object, AbortSignal>();

/** Aborts when the response has ended or the client has left. */
export function whenGone({ raw }: FastifyReply): AbortSignal {
  const known = goneSignals.get(raw);
  if (known !== undefined) return known;
  const gone = new AbortController();
  raw.once('close', () => gone.abort(clientGone));
  goneSignals.set(raw, gone.signal);
  return gone.signal;
}
