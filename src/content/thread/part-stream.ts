/**
 * Streams parts over a message port with credit-based flow control. The reader grants credit in
 * bytes as it consumes, and the writer waits when it has none, so at most one window is in flight.
 * Either side ends the stream by closing its port or sending an error. Buffers are transferred, not
 * copied: a sent buffer belongs to the receiver.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { MessagePort, Transferable } from 'node:worker_threads';
import { present } from '#base/assert.ts';
import { AgentError } from '#base/error.ts';
import {
  deserializeError,
  type SerializedError,
  serializeError,
} from '#base/system/call-protocol.ts';
import { createSemaphore } from '#base/system/semaphore.ts';
import type { AddEntry, CarSource } from '../api.ts';

export const partBytesMax = 1024 * 1024;
const windowBytesDefault = 4 * 1024 * 1024;
/** The cost of a part besides its bytes, so that a million empty parts are bounded too. */
const partCostBytes = 1024;

/** A piece of one entry; `path` comes with the first, `last` with the last. */
export interface StreamPart {
  readonly path: string | null;
  /** True for a link too, since neither has content. */
  readonly isDirectory: boolean;
  readonly link?: AddEntry['link'];
  readonly attributes?: AddEntry['attributes'];
  readonly bytes: Uint8Array | null;
  readonly last: boolean;
}

type ToReader =
  | { readonly type: 'part'; readonly part: StreamPart }
  | { readonly type: 'end' }
  | { readonly type: 'error'; readonly error: SerializedError };
type ToWriter =
  | { readonly type: 'credit'; readonly bytes: number }
  | { readonly type: 'progress'; readonly bytes: number };

const costOf = (part: StreamPart): number => partCostBytes + (part.bytes?.buffer.byteLength ?? 0);

const turns = createSemaphore(1);

/**
 * A thread handles one large part in each turn of its loop, however many files it streams. A small
 * write needs many turns, and would otherwise wait in each for the windows of all uploads.
 */
const takeTurn = (): Promise<void> => turns.run(() => nextTurn());

export interface PartWriter {
  /** Waits for credit. Throws `stopped` if the reader has closed the port. */
  ready(): Promise<void>;
  /** Waits for credit and sends. Throws `stopped` if the reader has closed the port. */
  write(part: StreamPart): Promise<void>;
  end(): void;
  fail(thrown: unknown): void;
}

export function createPartWriter(
  port: MessagePort,
  options: { onProgress: (bytes: number) => void; windowBytes?: number },
): PartWriter {
  let credit = options.windowBytes ?? windowBytesDefault;
  let closed = false;
  let wake: (() => void) | null = null;

  port.on('message', (message: ToWriter) => {
    if (message.type === 'progress') return options.onProgress(message.bytes);
    credit += message.bytes;
    wake?.();
  });
  port.on('close', () => {
    closed = true;
    wake?.();
  });

  async function ready(): Promise<void> {
    while (credit <= 0 && !closed) {
      await new Promise<void>((resolve) => {
        wake = resolve;
      });
      wake = null;
    }
    if (closed) throw new AgentError('stopped', 'the reader of the stream has gone');
  }

  async function write(part: StreamPart): Promise<void> {
    await ready();
    credit -= costOf(part);
    const moved: Transferable[] = part.bytes === null ? [] : [part.bytes.buffer as ArrayBuffer];
    port.postMessage({ type: 'part', part } satisfies ToReader, moved);
  }

  function finish(message: ToReader): void {
    if (!closed) port.postMessage(message);
  }

  return {
    ready,
    write,
    end: () => finish({ type: 'end' }),
    fail: (thrown) => finish({ type: 'error', error: serializeError(thrown) }),
  };
}

export interface PartReader {
  /** The next part, or null at the end; rejects with the writer's error. */
  next(): Promise<StreamPart | null>;
  progress(bytes: number): void;
  close(): void;
}

/**
 * The reader; a port that closes early is an error with code `stopped`. With `countsLast`, a part
 * stays in the window until the next is asked for.
 */
export function createPartReader(port: MessagePort, { countsLast = false } = {}): PartReader {
  const queue: ToReader[] = [];
  let owedBytes = 0;
  let closed = false;
  let wake: (() => void) | null = null;

  port.on('message', (message: ToReader) => {
    queue.push(message);
    wake?.();
  });
  port.on('close', () => {
    closed = true;
    wake?.();
  });

  function grant(): void {
    if (owedBytes > 0) port.postMessage({ type: 'credit', bytes: owedBytes } satisfies ToWriter);
    owedBytes = 0;
  }

  async function next(): Promise<StreamPart | null> {
    grant();
    while (queue.length === 0 && !closed) {
      await new Promise<void>((resolve) => {
        wake = resolve;
      });
      wake = null;
    }
    const message = queue.shift();
    if (message === undefined) throw new AgentError('stopped', 'the stream was cut');
    if (message.type === 'end') return null;
    if (message.type === 'error') throw deserializeError(message.error);
    owedBytes = costOf(message.part);
    if (!countsLast) grant();
    return message.part;
  }

  return {
    next,
    progress: (bytes) => {
      if (!closed) port.postMessage({ type: 'progress', bytes } satisfies ToWriter);
    },
    close: () => port.close(),
  };
}

/** A small file gets a small buffer, because each full one counts towards a garbage collection. */
function withRoom(buffer: Uint8Array<ArrayBuffer> | null, bytes: number): Uint8Array<ArrayBuffer> {
  if (buffer !== null && buffer.length >= bytes) return buffer;
  const larger = new Uint8Array(buffer === null && bytes < 16_384 ? bytes : partBytesMax);
  if (buffer !== null) larger.set(buffer);
  return larger;
}

/**
 * Cuts streams, one after the other, into buffers of our own of at most `partBytesMax`, each full
 * but the last of a stream. The buffer of a short last piece is used again for the next stream.
 */
export function createChunker(): (source: AsyncIterable<Uint8Array>) => AsyncGenerator<Uint8Array> {
  let buffer: Uint8Array<ArrayBuffer> | null = null;

  return async function* chunks(source) {
    let filled = 0;
    for await (const chunk of source) {
      for (let taken = 0; taken < chunk.length;) {
        const piece = chunk.subarray(taken, taken + partBytesMax - filled);
        buffer = withRoom(buffer, filled + piece.length);
        buffer.set(piece, filled);
        filled += piece.length;
        taken += piece.length;
        if (filled < partBytesMax) continue;
        const full = buffer;
        buffer = null;
        filled = 0;
        yield full;
      }
    }
    if (buffer !== null && filled > 0) yield buffer.slice(0, filled);
  };
}

async function* asEntry(content: AsyncIterable<Uint8Array>): AsyncGenerator<AddEntry> {
  yield { path: '', content };
}

/** A single CAR travels as an entry without a path. */
export const carFilesOf = (car: CarSource): Extract<CarSource, { files: unknown }> =>
  'files' in car ? car : { files: asEntry(car) };

/** Sends the entries one after the other; a file's bytes are read to the end before the next. */
export async function sendEntries(
  writer: Pick<PartWriter, 'write'>,
  entries: AsyncIterable<AddEntry>,
): Promise<void> {
  const chunks = createChunker();
  for await (const { path, content, link, attributes } of entries) {
    if (content === null) {
      await writer.write({ path, isDirectory: true, link, attributes, bytes: null, last: true });
      continue;
    }
    let waiting: Uint8Array | null = null;
    let first = true;
    for await (const chunk of chunks(content)) {
      if (waiting !== null) {
        const name = first ? path : null;
        await writer.write({
          path: name,
          isDirectory: false,
          attributes,
          bytes: waiting,
          last: false,
        });
        first = false;
      }
      waiting = chunk;
      if (chunk.length === partBytesMax) await takeTurn();
    }
    const name = first ? path : null;
    await writer.write({ path: name, isDirectory: false, attributes, bytes: waiting, last: true });
  }
}

/** The entries of an add. A file's content must be read to its end before the next entry. */
export async function* entriesFrom(reader: PartReader): AsyncGenerator<AddEntry> {
  for (;;) {
    const part = await reader.next();
    if (part === null) return;
    const path = present(part.path, 'the first part of an entry has its path');
    const { attributes } = part;
    if (part.isDirectory) {
      yield { path, content: null, link: part.link, attributes };
      continue;
    }
    if (part.last) {
      yield { path, content: one(part.bytes), attributes };
      continue;
    }
    const content = contentOf(reader, part.bytes);
    yield { path, content: content.parts(), attributes };
    if (!(await content.readToEnd)) return; // its import failed and reports the error
  }
}

async function* one(bytes: Uint8Array | null): AsyncGenerator<Uint8Array> {
  if (bytes !== null) yield bytes;
}

function contentOf(reader: PartReader, first: Uint8Array | null) {
  const { promise: readToEnd, resolve } = Promise.withResolvers<boolean>();
  async function* parts(): AsyncGenerator<Uint8Array> {
    try {
      await takeTurn();
      if (first !== null) yield first;
      for (;;) {
        const part = await reader.next();
        if (part === null) throw new AgentError('stopped', 'the stream ended inside a file');
        await takeTurn();
        if (part.bytes !== null) yield part.bytes;
        if (part.last) return resolve(true);
      }
    } finally {
      resolve(false); // without effect after the end
    }
  }
  return { readToEnd, parts };
}
