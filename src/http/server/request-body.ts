/** Reads the streamed body of an upload, and notices a client that leaves. */

import { finished, PassThrough, type Readable } from 'node:stream';
import type { FastifyReply } from 'fastify';
import { AgentError } from '../../base/error.ts';
import { swept } from '../../system/buffer-sweeper.ts';

/** A truncated body is the client's error, not an internal one. */
export async function* whole(content: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
  try {
    yield* swept(content);
  } catch (cause) {
    throw new AgentError('bad-request', 'the body broke off before its end', { cause });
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

const clientGone = new AgentError('stopped', 'the client has gone');

/** Aborts when the response has ended or the client has left. */
export function whenGone({ raw }: FastifyReply): AbortSignal {
  const gone = new AbortController();
  raw.once('close', () => gone.abort(clientGone));
  return gone.signal;
}
