/**
 * Carries a Filecoin snapshot from one member's Lotus or disk into another member's file, as single
 * requests on their content connection. So the send limit applies, and no byte crosses the main
 * thread.
 *
 * A request is `snapshotMark`, the offer's token (16 bytes) and an offset (6 bytes, big endian). An
 * answer is one of `kinds` and its bytes. The last request can be repeated on a new connection.
 */
import { randomBytes } from 'node:crypto';
import { open } from 'node:fs/promises';
import { setTimeout as wait } from 'node:timers/promises';
import { promisify } from 'node:util';
import { zstdCompress } from 'node:zlib';
import type { Ms } from '#base/brand.ts';
import { AgentError, errorText } from '#base/error.ts';
import { sweepAfter } from '#base/system/buffer-sweeper.ts';
import { atMost, withDeadline } from '#base/system/deadline.ts';
import { collectHeap } from '#base/system/garbage-collector.ts';
import type { Endpoint } from '#daemons/daemon-client.ts';
import type { SnapshotPull, SnapshotSource } from '../api.ts';
import { type BlockRequests, type RequestHandler, snapshotMark } from './transport.ts';

/** `part` may be empty: Lotus sends nothing for minutes while it walks a state tree. */
const kinds = { part: 0, end: 1, failure: 2 } as const;
const tokenBytes = 16;
const offsetBytes = 6;
const pollMs: Ms = 2000;
/** A pull throws `timeout` after this long without an answer. It can be repeated. */
const silenceMsMax: Ms = 30_000;
/** An offer ends after this long without a request. */
const offerLastsMs: Ms = 240_000;
const filePartBytesMax = 1024 * 1024;
const redialMs: Ms = 500;
/** Under the send limit, a part takes this many turns at most, so that blocks pass in between. */
const slicesPerPart = 10;
/** Pieces that wait for the reader survive a minor collection, so only a major one frees them. */
const piecesPerCollection = 12;

/** Each piece becomes a frame of its own, which is how the public snapshots are made too. */
async function* packedExport(endpoint: Endpoint, signal: AbortSignal): AsyncGenerator<Buffer> {
  const { exportChain } = await import('#daemons/lotus/chain-export.ts');
  let pieces = 0;
  for await (const bytes of exportChain(endpoint, signal)) {
    yield await promisify(zstdCompress)(bytes, { chunkSize: 256 * 1024 });
    // Count the bytes four times: they were also allocated as a message, a text and a frame.
    sweepAfter(4 * bytes.length);
    pieces += 1;
    if (pieces % piecesPerCollection === 0) collectHeap('major');
  }
}

const failureOf = (text: string): Buffer =>
  Buffer.concat([Uint8Array.of(kinds.failure), Buffer.from(text)]);

/** Answers for an offset. */
type Read = (offset: number, bytesMax: number) => Promise<Buffer>;

interface ExportReader {
  readonly read: Read;
  /** Reads the rest, and drops it. Lotus never frees the memory of an export that is cancelled. */
  drain(): Promise<void>;
}

/** The reader keeps the bytes from the last requested offset on. */
function createExportReader(source: AsyncIterator<Buffer>): ExportReader {
  let held: Buffer = Buffer.alloc(0);
  let heldFrom = 0;
  let ending: Buffer | null = null;
  let reading: Promise<void> | null = null;
  let hasBegun = false;

  async function readMore(): Promise<void> {
    hasBegun = true;
    try {
      const { done, value } = await source.next();
      if (done) ending = Buffer.of(kinds.end);
      else held = value;
    } catch (thrown) {
      ending = failureOf(errorText(thrown));
    }
    reading = null;
  }

  async function read(offset: number, bytesMax: number): Promise<Buffer> {
    if (offset < heldFrom || offset > heldFrom + held.length)
      return failureOf(`the export is at byte ${heldFrom}, and not at ${offset}`);
    held = held.subarray(offset - heldFrom);
    heldFrom = offset;
    if (held.length === 0 && ending === null) {
      reading ??= readMore();
      await atMost(pollMs, reading);
    }
    return ending ?? Buffer.concat([Uint8Array.of(kinds.part), held.subarray(0, bytesMax)]);
  }

  async function drain(): Promise<void> {
    while (hasBegun && ending === null) await (reading ?? readMore());
  }

  return { read, drain };
}

async function readPart(path: string, offset: number, bytesMax: number): Promise<Buffer> {
  const answer = Buffer.allocUnsafeSlow(1 + Math.min(bytesMax, filePartBytesMax));
  try {
    const file = await open(path, 'r');
    const { bytesRead } = await file
      .read(answer, 1, answer.length - 1, offset)
      .finally(() => file.close());
    answer[0] = bytesRead === 0 ? kinds.end : kinds.part;
    sweepAfter(2 * answer.length);
    return answer.subarray(0, 1 + bytesRead);
  } catch (thrown) {
    return failureOf(errorText(thrown));
  }
}

export interface SnapshotDonor {
  /** Returns the token. An export loads Lotus heavily, so there is one at a time. */
  offer(source: SnapshotSource, host: string): string;
  readonly answer: RequestHandler;
  close(): void;
}

interface Offer {
  readonly token: Buffer;
  readonly read: Read;
  /** null for a file. */
  readonly drain: ExportReader['drain'] | null;
  readonly expiry: NodeJS.Timeout;
  isOver: boolean;
}

export function createSnapshotDonor(sliceBytesTo: (host: string) => number): SnapshotDonor {
  const closing = new AbortController();
  const offersByHost = new Map<string, Offer>();
  /** Resolves once Lotus has finished the exports that were abandoned. */
  let drained: Promise<unknown> = Promise.resolve();

  function withdraw(host: string): void {
    const offer = offersByHost.get(host);
    offersByHost.delete(host);
    clearTimeout(offer?.expiry);
    if (offer?.drain) drained = Promise.all([drained, offer.drain()]).then(() => null);
  }

  async function* exportAfter(earlier: Promise<unknown>, lotus: Endpoint): AsyncGenerator<Buffer> {
    await earlier;
    yield* packedExport(lotus, closing.signal);
  }

  function readerOf(source: SnapshotSource): Pick<Offer, 'read' | 'drain'> {
    if ('file' in source) return { read: (...part) => readPart(source.file, ...part), drain: null };
    if ([...offersByHost.values()].some(({ drain, isOver }) => drain !== null && !isOver))
      throw new AgentError('conflict', 'it is sending an export to another member');
    return createExportReader(exportAfter(drained, source.lotus));
  }

  function offer(source: SnapshotSource, host: string): string {
    withdraw(host);
    const reader = readerOf(source);
    const token = randomBytes(tokenBytes);
    const expiry = setTimeout(() => withdraw(host), offerLastsMs);
    offersByHost.set(host, { ...reader, token, expiry, isOver: false });
    return token.toString('hex');
  }

  async function answer(request: Uint8Array): Promise<Uint8Array> {
    const token = request.subarray(1, -offsetBytes);
    const [host, asked] = [...offersByHost].find(([, one]) => one.token.equals(token)) ?? [];
    if (host === undefined || asked === undefined)
      return failureOf('its agent has ended the offer');
    asked.expiry.refresh();
    const offset = Buffer.from(request).readUIntBE(1 + tokenBytes, offsetBytes);
    const bytes = await asked.read(offset, slicesPerPart * sliceBytesTo(host));
    asked.isOver = bytes[0] !== kinds.part;
    return bytes;
  }

  function close(): void {
    closing.abort();
    for (const host of [...offersByHost.keys()]) withdraw(host);
  }

  return { offer, answer, close };
}

interface PullDeps extends Pick<BlockRequests, 'ask'> {
  readonly connect: (hosts: readonly string[]) => void;
  readonly signal: AbortSignal;
}

function askFrom(offset: number, pull: SnapshotPull, deps: PullDeps): Promise<Uint8Array> {
  const request = Buffer.alloc(1 + tokenBytes + offsetBytes, snapshotMark);
  request.write(pull.token, 1, 'hex');
  request.writeUIntBE(offset, 1 + tokenBytes, offsetBytes);
  async function ask(signal: AbortSignal): Promise<Uint8Array> {
    for (;;) {
      const answer = await deps.ask(pull.host, request, signal).catch(() => null);
      if (answer !== null) return answer;
      deps.connect([pull.host]);
      await wait(redialMs, null, { signal });
    }
  }
  return withDeadline(silenceMsMax, 'its content connection', ask, deps.signal);
}

export async function pullSnapshot(pull: SnapshotPull, deps: PullDeps): Promise<boolean> {
  const file = await open(pull.file, 'a', 0o600);
  try {
    const endMs = performance.now() + pollMs;
    let offset = (await file.stat()).size;
    while (performance.now() < endMs) {
      const answer = await askFrom(offset, pull, deps);
      const bytes = answer.subarray(1);
      if (answer[0] === kinds.end) return true;
      if (answer[0] !== kinds.part)
        throw new AgentError('unavailable', Buffer.from(bytes).toString('utf8', 0, 300));
      await file.appendFile(bytes);
      offset += bytes.length;
      sweepAfter(2 * bytes.length);
    }
    return false;
  } finally {
    // Gigabytes of unwritten pages would delay the syncs of the log.
    await file.datasync().finally(() => file.close());
  }
}
