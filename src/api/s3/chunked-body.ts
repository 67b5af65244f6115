/**
 * Decodes the body format `aws-chunked`, with or without signatures and trailers. A chunk is passed
 * on as it arrives, and checked at its end. So nothing counts until the whole body has been read.
 */
import { createHash, hash } from 'node:crypto';
import { S3Error } from '#files/buckets/error.ts';
import { emptySha256 } from './signature.ts';
import type { SignatureCheck } from './unverified-signature.ts';

const lineBytesMax = 1024;
const trailerLinesMax = 8;

export interface ChunkSigning {
  /** The signature of the request, with which the chain begins. */
  readonly seed: string;
  readonly isSigned: SignatureCheck;
}

const malformed = (why: string): S3Error =>
  new S3Error('IncompleteBody', `the body is not valid aws-chunked: ${why}`);

const forged = (what: string): S3Error =>
  new S3Error('SignatureDoesNotMatch', `the signature of ${what} does not match`);

function createReader(source: AsyncIterable<Uint8Array>) {
  const pieces = source[Symbol.asyncIterator]();
  let rest: Buffer = Buffer.alloc(0);

  /** Up to this many bytes. Returns null at the end. */
  async function take(bytesMax: (waiting: Buffer) => number): Promise<Buffer | null> {
    while (rest.length === 0) {
      const { done, value } = await pieces.next();
      if (done) return null;
      rest = Buffer.from(value.buffer, value.byteOffset, value.length);
    }
    const taken = rest.subarray(0, bytesMax(rest));
    rest = rest.subarray(taken.length);
    return taken;
  }

  /** Without its line break. Returns null at the end. */
  async function line(): Promise<string | null> {
    let text = '';
    while (!text.endsWith('\n')) {
      const piece = await take((waiting) => waiting.indexOf('\n') + 1 || waiting.length);
      if (piece === null) return text === '' ? null : text;
      if (text.length + piece.length > lineBytesMax) throw malformed('a line is too long');
      text += piece.toString('latin1');
    }
    return text.replace(/\r?\n$/, '');
  }

  return { take, line };
}

type Reader = ReturnType<typeof createReader>;

/** Clients differ in the empty lines between the trailers. */
async function readTrailers(reader: Reader, trailers: Map<string, string>): Promise<void> {
  for (let count = 0; ; count++) {
    const line = await reader.line();
    if (line === null) return;
    const [, name, value = ''] = /^([\w-]+):(.*)$/.exec(line) ?? [];
    if (count >= trailerLinesMax || (line !== '' && name === undefined))
      throw new S3Error('MalformedTrailerError', 'the lines after the last chunk are no trailers');
    if (name !== undefined) trailers.set(name.toLowerCase(), value.trim());
  }
}

function checkTrailers(trailers: Map<string, string>, previous: string, isSigned: SignatureCheck) {
  const signature = trailers.get('x-amz-trailer-signature') ?? '';
  trailers.delete('x-amz-trailer-signature');
  if (trailers.size === 0) return;
  const text = [...trailers].map(([name, value]) => `${name}:${value}\n`).join('');
  if (!isSigned(signature, '-TRAILER', [previous, hash('sha256', text, 'hex')]))
    throw forged('the trailers');
}

/** Fills `trailers` before it ends. */
export async function* decodeChunks(
  source: AsyncIterable<Uint8Array>,
  signing: ChunkSigning | null,
  trailers: Map<string, string>,
): AsyncGenerator<Uint8Array> {
  const reader = createReader(source);
  let previous = signing?.seed ?? '';
  for (let isLast = false; !isLast;) {
    const head = (await reader.line()) ?? '';
    const [, size, signature = ''] =
      /^([0-9a-f]{1,16})(?:;chunk-signature=(\w+))?$/i.exec(head) ?? [];
    if (size === undefined) throw malformed('the size of a chunk is missing');
    const digest = signing && createHash('sha256');
    let left = Number.parseInt(size, 16);
    isLast = left === 0;
    while (left > 0) {
      const piece = await reader.take(() => left);
      if (piece === null) throw malformed('it ends inside a chunk');
      left -= piece.length;
      digest?.update(piece);
      yield piece;
    }
    if (!isLast && (await reader.line()) !== '') throw malformed('a chunk is longer than its size');
    const lines = [previous, emptySha256, digest?.digest('hex') ?? ''];
    if (signing?.isSigned(signature, '-PAYLOAD', lines) === false) throw forged('a chunk');
    previous = signature;
  }
  await readTrailers(reader, trailers);
  if (signing !== null) checkTrailers(trailers, previous, signing.isSigned);
}
