/** Streams answers. An error before the first piece gets its status, a later one cuts the body. */
import { Readable } from 'node:stream';
import type { FastifyReply } from 'fastify';
import { createPace } from '#content/ipld/pace.ts';

type Items<T> = AsyncIterable<T> | Iterable<T>;

const pieceCharacters = 32 * 1024;

export async function sendPieces(
  reply: FastifyReply,
  source: AsyncIterable<string | Uint8Array>,
  headers: Readonly<Record<string, string | number>>,
  emptyStatus = 200,
): Promise<FastifyReply> {
  const pieces = source[Symbol.asyncIterator]();
  const first = await pieces.next();
  reply.headers(headers);
  if (first.done === true) return reply.code(emptyStatus).send('');
  const body = Readable.from({ [Symbol.asyncIterator]: () => pieces }, { objectMode: false });
  body.unshift(first.value);
  return reply.send(body);
}

/** Joins short texts, and lets the thread's other work run between them. */
export async function* joinShortTexts(texts: Items<string>): AsyncGenerator<string> {
  const pace = createPace();
  let piece = '';
  for await (const text of texts) {
    await pace();
    piece += text;
    if (piece.length < pieceCharacters) continue;
    yield piece;
    piece = '';
  }
  if (piece !== '') yield piece;
}

export async function* mapItems<A, B>(items: Items<A>, map: (item: A) => B): AsyncGenerator<B> {
  for await (const item of items) yield map(item);
}

/** The texts with commas between them. */
export async function* commaSeparated(open: string, texts: Items<string>, close: string) {
  let separator = '';
  yield open;
  for await (const text of texts) {
    yield separator + text;
    separator = ',';
  }
  yield close;
}

export const jsonHeaders = { 'content-type': 'application/json' };

/** One JSON value on each line. */
export function sendLines(reply: FastifyReply, items: Items<object>, emptyStatus?: number) {
  const lines = joinShortTexts(mapItems(items, (item) => `${JSON.stringify(item)}\n`));
  return sendPieces(reply, lines, { ...jsonHeaders, 'x-chunked-output': 1 }, emptyStatus);
}
