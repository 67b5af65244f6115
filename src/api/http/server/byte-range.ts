/** Sends a file's bytes, or the ranges of them that a request names. */
import { once } from 'node:events';
import type { OutgoingHttpHeaders, ServerResponse } from 'node:http';
import { Readable } from 'node:stream';
import type { FastifyReply } from 'fastify';
import { swept } from '#base/system/buffer-sweeper.ts';
import { collectBytes } from '#base/system/byte-streams.ts';
import { giveBack, isLent, lend, lentBytesMin } from '#base/system/lent-buffers.ts';
import type { Span } from '#content/api.ts';
import { contentRangeOf, multipartOf, spansOf } from './ranges.ts';
import { type Reader, readerOf } from './readers.ts';
import type { Exchange } from './route.ts';

const sliceBytes = 256 * 1024;
/** Beyond this many downloads, memory counts for more than the time of a copy. */
const uncrowdedMax = 16;

let downloads = 0;

/** Reads one chunk ahead, so that a failure is still a proper answer and not a broken stream. */
export async function startReading(source: AsyncIterable<Uint8Array>): Promise<Readable> {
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

/** Begins to read a body, and returns the function that sends it once the headers are set. */
type OpenBody = (reply: FastifyReply, source: AsyncIterable<Uint8Array>) => Promise<() => unknown>;

const inOnePiece: OpenBody = async (reply, source) => {
  const bytes = await collectBytes(source);
  return () => reply.send(bytes);
};

const piped: OpenBody = async (reply, source) => {
  readerOf(reply.raw).reservePipe();
  const bytes = await startReading(source);
  return () => reply.send(bytes);
};

/**
 * Resolves when the socket has room again, and gives the block's buffer back once it is sent. Each
 * slice that drains shows that a slow client has not stalled.
 */
async function writeBlock(
  response: ServerResponse,
  block: Uint8Array,
  { signal }: Reader,
): Promise<void> {
  const { length } = block;
  for (let at = 0; at < length; at += sliceBytes) {
    const hasRoom = response.write(block.subarray(at, at + sliceBytes), (error) => {
      if (at + sliceBytes >= length && !error && !signal.aborted) giveBack(block);
    });
    if (!hasRoom) await once(response, 'drain', { signal });
  }
}

/** Replaces a lent block with copies of its pieces, each of which can be freed alone. */
function takeApart(block: Uint8Array): Uint8Array[] {
  const pieces: Uint8Array[] = [];
  for (let at = 0; at < block.length; at += lentBytesMin) {
    const piece = new Uint8Array(block.subarray(at, at + lentBytesMin));
    lend(piece.buffer, () => void piece.buffer.transfer(0));
    pieces.push(piece);
  }
  // A block that is given back would wait, beside its copy, until the busy content thread takes it.
  (block.buffer as ArrayBuffer).transfer(0);
  return pieces;
}

/**
 * Like `writeBlock`, but holds only what is still to be sent. If the client leaves, that is freed
 * at once: its room goes to the next download long before a garbage collection.
 */
async function writeInPieces(
  response: ServerResponse,
  block: Uint8Array,
  reader: Reader,
): Promise<void> {
  const unsent = takeApart(block);
  try {
    for (let piece = unsent.shift(); piece !== undefined; piece = unsent.shift())
      await writeBlock(response, piece, reader);
  } finally {
    for (const piece of unsent) giveBack(piece);
  }
}

/**
 * For an admitted reader whose source yields each block once. Unlike a pipe, it asks for a block
 * only when the socket is done with the last, so a slow client holds at most one.
 */
export const blockByBlock: OpenBody = async (reply, source) => {
  const { raw: response } = reply;
  async function* reserved(): AsyncGenerator<Uint8Array> {
    for await (const block of swept(source, isLent)) {
      try {
        readerOf(response).reserveBlock(block.length);
      } catch (thrown) {
        giveBack(block);
        throw thrown;
      }
      yield block;
    }
  }
  const blocks = reserved();
  let next = await blocks.next();
  return async () => {
    reply.hijack();
    downloads += 1;
    try {
      response.writeHead(reply.statusCode, reply.getHeaders() as OutgoingHttpHeaders);
      for (; next.done !== true; next = await blocks.next()) {
        const write = downloads > uncrowdedMax && isLent(next.value) ? writeInPieces : writeBlock;
        await write(response, next.value, readerOf(response));
      }
      response.end();
    } catch {
      // The status is sent, so only a cut tells the client that the body is incomplete.
      response.destroy();
      await blocks.return(undefined);
    } finally {
      downloads -= 1;
    }
  };
};

/** Answers with the file, or with the parts of it that the request names. */
export async function sendBytes(
  exchange: Exchange,
  { etag, type, size }: { readonly etag: string; readonly type: string; readonly size: number },
  /** The whole file, or a way to read it. */
  read: Uint8Array | ((span?: Span) => AsyncIterable<Uint8Array>),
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
    // Two ranges may lie in one block, so its buffer must not be given back.
    const sendParts = await (body.length <= sliceBytes ? inOnePiece : piped)(reply, body.bytes);
    describe(body).code(206);
    return sendParts();
  }
  const [span] = spans;
  // For HEAD, do not open a stream: it would be read to its end, perhaps from other nodes.
  const open = (span?.length ?? size) <= sliceBytes ? inOnePiece : blockByBlock;
  let send: () => unknown;
  if (request.method === 'HEAD') send = () => reply.send();
  else if (read instanceof Uint8Array) {
    const { offset = 0, length = size } = span ?? {};
    send = () => reply.send(Buffer.from(read.buffer, read.byteOffset + offset, length));
  } else send = await open(reply, read(span));
  if (span) reply.code(206).header('content-range', contentRangeOf(span, size));
  describe({ type, length: span?.length ?? size });
  return send();
}
