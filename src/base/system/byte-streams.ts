/** Looks at the start of a byte stream without consuming it, and unpacks gzip. */
import { pipeline, Readable } from 'node:stream';
import { createGunzip } from 'node:zlib';
import { AgentError, errorText, systemCode } from '../error.ts';

type Bytes = AsyncIterable<Uint8Array>;

/** Yields what was read ahead, and then the rest. */
export async function* rejoined<T>(read: readonly T[], rest: AsyncIterator<T>): AsyncGenerator<T> {
  try {
    yield* read;
    for (let next = await rest.next(); next.done !== true; next = await rest.next())
      yield next.value;
  } finally {
    await rest.return?.();
  }
}

/** `head` has at least `length` bytes unless the stream is shorter. `all` includes them. */
export async function peek(source: Bytes, length: number): Promise<{ head: Buffer; all: Bytes }> {
  const chunks = source[Symbol.asyncIterator]();
  let head = Buffer.alloc(0);
  while (head.length < length) {
    const next = await chunks.next();
    if (next.done === true) break;
    head = Buffer.concat([head, next.value]);
  }
  return { head, all: rejoined(head.length > 0 ? [head] : [], chunks) };
}

const packedFormats = {
  gzip: /^1f8b/,
  bzip2: /^425a683.314159/,
  xz: /^fd377a585a00/,
  zstd: /^28b52ffd/,
  zip: /^504b0304/,
};

/** Unpacks a stream that is gzip, and passes on a plain one. Refuses other compression by name. */
export async function* unpacked(source: Bytes): Bytes {
  const { head, all } = await peek(source, 8);
  const start = head.toString('hex', 0, 8);
  const [format] = Object.entries(packedFormats).find(([, magic]) => magic.test(start)) ?? [];
  if (format === undefined) return yield* all;
  if (format !== 'gzip') {
    for await (const _ of all) break; // closes the source
    throw new AgentError('bad-request', `the input is ${format}; unpack it, or use gzip`);
  }
  try {
    // An error of the source arrives through the destroyed output.
    yield* pipeline(Readable.from(all), createGunzip({ chunkSize: 256 * 1024 }), () => undefined);
  } catch (cause) {
    if (!systemCode(cause).startsWith('Z_')) throw cause;
    throw new AgentError('bad-request', `the gzip data is damaged or cut off: ${errorText(cause)}`);
  }
}

/** All bytes of a short stream. */
export async function collectBytes(source: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of source) chunks.push(chunk);
  return Buffer.concat(chunks);
}
