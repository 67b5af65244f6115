/** Sends a file's bytes, or the ranges of them that a request names. */
import { once } from 'node:events';
import type { OutgoingHttpHeaders } from 'node:http';
import { Readable } from 'node:stream';
import type { FastifyReply } from 'fastify';
import type { Span } from '../../content/api.ts';
import { swept } from '../../system/buffer-sweeper.ts';
import { giveBack, isLent } from '../../system/lent-buffers.ts';
import { contentRangeOf, multipartOf, spansOf } from './ranges.ts';
import type { Exchange } from './route.ts';

const sliceBytes = 256 * 1024;

/** Reads one chunk ahead, so that a failure is still a proper answer and not a broken stream. */
export async function started(source: AsyncIterable<Uint8Array>): Promise<Readable> {
  const iterator = source[Symbol.asyncIterator]();
  let next = await iterator.next();
  async function* rest(): AsyncIterable<Uint8Array> {
    try {
      for (; next.done !== true; next = await iterator.next())
        // In slices, the stream's buffer and the socket's share one block.
        for (let at = 0; at < next.value.length; at += sliceBytes)
          yield next.value.subarray(at, at + sliceBytes);
    } finally {
      if (next.done !== true) await iterator.return?.();
    }
  }
  const bytes = Readable.from(swept(rest()), { objectMode: false });
  // A generator that never started does not run its `finally`.
  bytes.once('close', () => void iterator.return?.());
  return bytes;
}

/** All bytes of a short stream. */
export async function collected(source: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of source) chunks.push(chunk);
  return Buffer.concat(chunks);
}

type Send = (reply: FastifyReply) => unknown;

/** Begins to read a long body, and returns the function that sends it. */
export type OpenBody = (source: AsyncIterable<Uint8Array>) => Promise<Send>;

const inOnePiece: OpenBody = async (source) => {
  const bytes = await collected(source);
  return (reply) => reply.send(bytes);
};

const piped: OpenBody = async (source) => {
  const bytes = await started(source);
  return (reply) => reply.send(bytes);
};

/**
 * For a source that yields each block once. Unlike a pipe, it learns when the socket is done with a
 * block, and gives its buffer back then. `closed` is aborted when the response closes.
 */
export const givingBack =
  (closed: AbortSignal): OpenBody =>
  async (source) => {
    const blocks = swept(source, isLent);
    let next = await blocks.next();
    return async (reply) => {
      const { raw: response } = reply.hijack();
      try {
        response.writeHead(reply.statusCode, reply.getHeaders() as OutgoingHttpHeaders);
        for (; next.done !== true; next = await blocks.next()) {
          const block = next.value;
          const hasRoom = response.write(block, (error) => {
            if (!error && !closed.aborted) giveBack(block);
          });
          if (!hasRoom) await once(response, 'drain', { signal: closed });
        }
        response.end();
      } catch {
        // The status is sent, so only a cut tells the client that the body is incomplete.
        response.destroy();
        await blocks.return(undefined);
      }
    };
  };

/** Answers with the file, or with the parts of it that the request names. */
export async function sendBytes(
  exchange: Exchange,
  { etag, type, size }: { readonly etag: string; readonly type: string; readonly size: number },
  /** The whole file, or a way to read it. */
  read: Uint8Array | ((span?: Span) => AsyncIterable<Uint8Array>),
  openLong: OpenBody = piped,
): Promise<unknown> {
  const { request, reply } = exchange;
  const spans = spansOf(exchange, etag, size);
  const describe = (body: { readonly type: string; readonly length: number }): FastifyReply =>
    reply
      .header('etag', etag)
      .header('accept-ranges', 'bytes')
      .header('content-length', String(body.length))
      .header('content-type', body.type);
  if (spans.length > 1) {
    const body = multipartOf(spans, { type, size }, (part) =>
      read instanceof Uint8Array
        ? [read.subarray(part.offset, part.offset + part.length)]
        : read(part),
    );
    // Two ranges may lie in one block, so `openLong` must not give its buffer back.
    const sendParts = await (body.length <= sliceBytes ? inOnePiece : piped)(body.bytes);
    return sendParts(describe(body).code(206));
  }
  const [span] = spans;
  // For HEAD, do not open a stream: it would be read to its end, perhaps from other nodes.
  const open = (span?.length ?? size) <= sliceBytes ? inOnePiece : openLong;
  let send: Send;
  if (request.method === 'HEAD') send = () => reply.send();
  else if (read instanceof Uint8Array) {
    const { offset = 0, length = size } = span ?? {};
    send = () => reply.send(Buffer.from(read.buffer, read.byteOffset + offset, length));
  } else send = await open(read(span));
  if (span) reply.code(206).header('content-range', contentRangeOf(span, size));
  return send(describe({ type, length: span?.length ?? size }));
}
