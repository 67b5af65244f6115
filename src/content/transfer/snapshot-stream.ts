/**
 * Carries a Filecoin snapshot from one member's Lotus into another member's file, as single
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
import type { Ms } from '../../base/brand.ts';
import { AgentError, errorText } from '../../base/error.ts';
import type { Endpoint } from '../../daemons/daemon-client.ts';
import { sweepAfter } from '../../system/buffer-sweeper.ts';
import { atMost, withDeadline } from '../../system/deadline.ts';
import { collectHeap } from '../../system/garbage-collector.ts';
import type { SnapshotPull } from '../api.ts';
import { type BlockRequests, type RequestHandler, snapshotMark } from './transport.ts';

/** `part` may be empty: Lotus sends nothing for minutes while it walks a state tree. */
const kinds = { part: 0, end: 1, failure: 2 } as const;
const tokenBytes = 16;
const offsetBytes = 6;
const pollMs: Ms = 2000;
/** Either side gives up when it has not heard from the other for this long. */
const silenceMsMax: Ms = 30_000;
const redialMs: Ms = 500;
/** Under the send limit, a part takes this many turns at most, so that blocks pass in between. */
const slicesPerPart = 10;
/** Pieces that wait for the reader survive a minor collection, so only a major one frees them. */
const piecesPerCollection = 12;

/** Each piece becomes a frame of its own, which is how the public snapshots are made too. */
async function* packedExport(endpoint: Endpoint, signal: AbortSignal): AsyncGenerator<Buffer> {
  const { exportChain } = await import('../../daemons/lotus/chain-export.ts');
  let pieces = 0;
  for await (const bytes of exportChain(endpoint, signal)) {
    yield await promisify(zstdCompress)(bytes, { chunkSize: 256 * 1024 });
    // It was also a message, a text and a frame.
    sweepAfter(4 * bytes.length);
    pieces += 1;
    if (pieces % piecesPerCollection === 0) collectHeap('major');
  }
}

const failureOf = (text: string): Buffer =>
  Buffer.concat([Uint8Array.of(kinds.failure), Buffer.from(text)]);

/** Returns a function that answers for an offset. It keeps the bytes from the last offset on. */
function createReader(
  source: AsyncIterator<Buffer>,
): (offset: number, bytesMax: number) => Promise<Buffer> {
  let held: Buffer = Buffer.alloc(0);
  let heldFrom = 0;
  let ending: Buffer | null = null;
  let reading: Promise<void> | null = null;

  async function readMore(): Promise<void> {
    try {
      const { done, value } = await source.next();
      if (done) ending = Buffer.of(kinds.end);
      else held = value;
    } catch (thrown) {
      ending = failureOf(errorText(thrown));
    }
    reading = null;
  }

  return async (offset, bytesMax) => {
    if (offset < heldFrom || offset > heldFrom + held.length)
      return failureOf(`the export is at byte ${heldFrom}, and not at ${offset}`);
    held = held.subarray(offset - heldFrom);
    heldFrom = offset;
    if (held.length === 0 && ending === null) {
      reading ??= readMore();
      await atMost(pollMs, reading);
    }
    return ending ?? Buffer.concat([Uint8Array.of(kinds.part), held.subarray(0, bytesMax)]);
  };
}

export interface SnapshotDonor {
  /** Returns the token. An export loads Lotus heavily, so there is one at a time. */
  offer(endpoint: Endpoint, host: string): string;
  readonly answer: RequestHandler;
  close(): void;
}

interface Offer {
  readonly host: string;
  readonly token: Buffer;
  readonly read: ReturnType<typeof createReader>;
  readonly closing: AbortController;
  readonly expiry: NodeJS.Timeout;
  isOver: boolean;
}

export function createSnapshotDonor(sliceBytesTo: (host: string) => number): SnapshotDonor {
  let current: Offer | null = null;

  function close(): void {
    clearTimeout(current?.expiry);
    current?.closing.abort();
    current = null;
  }

  function offer(endpoint: Endpoint, host: string): string {
    if (current !== null && !current.isOver && current.host !== host)
      throw new AgentError('conflict', 'it is sending a snapshot to another member');
    close();
    const closing = new AbortController();
    const source = packedExport(endpoint, closing.signal);
    closing.signal.addEventListener('abort', () => void source.return(null));
    const token = randomBytes(tokenBytes);
    const expiry = setTimeout(close, 2 * silenceMsMax);
    current = { host, token, closing, expiry, read: createReader(source), isOver: false };
    return token.toString('hex');
  }

  async function answer(request: Uint8Array): Promise<Uint8Array> {
    const asked = current;
    if (!asked?.token.equals(request.subarray(1, -offsetBytes)))
      return failureOf('its agent has ended the export');
    asked.expiry.refresh();
    const offset = Buffer.from(request).readUIntBE(1 + tokenBytes, offsetBytes);
    const bytes = await asked.read(offset, slicesPerPart * sliceBytesTo(asked.host));
    asked.isOver = bytes[0] !== kinds.part;
    return bytes;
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
