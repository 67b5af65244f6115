/**
 * Admits the requests that read content. They share one budget, because every download holds a
 * block or more for as long as its client likes. A request beyond the budget is refused at once
 * with 503, unless a download can be ended in its place: one that has stalled, or one of a client
 * that has more than its share. Anonymous visitors get the bytes that the API's readers leave.
 */
import type { ServerResponse } from 'node:http';
import type { Writable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { present } from '#base/assert.ts';
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { createReadMemory, type ReadShare } from '#content/ipld/read-memory.ts';
import type { Exchange } from './route.ts';

const mebibyte = 1024 * 1024;

export interface ReadBudget {
  readonly readersMax: number;
  readonly bytesMax: number;
  /** Responses above 1 MiB leave the rest to small ones. */
  readonly largeBytesMax: number;
  /** Tells clients apart, so that they get equal shares. Without it the first ones keep all. */
  readonly clientOf?: (exchange: Exchange) => string;
  /** The bytes of these readers count too, and come first. `bytesMin` is left in any case. */
  readonly yieldsTo?: { readonly readers: Readers; readonly bytesMin: number };
}

export const apiBudget: ReadBudget = {
  readersMax: 512,
  bytesMax: 248 * mebibyte,
  largeBytesMax: 224 * mebibyte,
};
/** A file's download holds one block. What it reads ahead comes from `ReadMemory`. */
const usualBlockBytes = mebibyte;
const streamStateBytes = 32 * 1024;
/** It also keeps the decoded links of the node above that block. */
const linkBytes = 512;
const linksMax = 1024;
/** A pipe buffers at most this much, however long its body is. */
const pipeBytesMax = 4 * mebibyte;
const listedEntryBytes = 1024;
/** One listing of any size fits into this, and a second one as large does not. */
const listingBytesMax = 176 * mebibyte;
const stalledMs: Ms = 30_000;
const roomEveryMs: Ms = 50;
const roomMsMax: Ms = 20_000;
/** Readers that wait leave the other places to small responses. */
const waitingShareMax = 0.9;
/** Every response ends with it, and a stack trace for each would be costly. */
const gone = new AgentError('stopped', 'the client has left');

export interface Reader {
  /** Aborted when the response has ended or the client has left. */
  readonly signal: AbortSignal;
  readonly share: ReadShare;
  /** Reserves room for a body that is sent whole, or block by block. Throws `overloaded`. */
  reserve(bodyBytes: number): void;
  /** Like `reserve`, but waits up to 20 s for room, unless too many readers wait already. */
  reserveSoon(bodyBytes: number): Promise<void>;
  /** Reserves more if this block is larger than the usual ones. Throws `overloaded`. */
  reserveBlock(blockBytes: number): void;
  /** Reserves the buffers of a piped body, such as an archive. Throws `overloaded`. */
  reservePipe(bodyBytes?: number): void;
  /** Reserves this many bytes beside the buffers. Throws `overloaded`. */
  reserveMore(bytes: number): void;
  /** Reserves room for a listing that has grown to this many entries. Throws `overloaded`. */
  reserveListing(entries: number): void;
}

/** Throws `overloaded`. The reader is released when its response ends. */
export type AdmitReader = (exchange: Exchange) => Reader;

export interface Readers extends AdmitReader {
  usedBytes(): number;
  /** Calls the listener after each reservation. */
  onGrown(listener: () => void): void;
}

interface Admitted {
  readonly response: ServerResponse;
  readonly client: string;
  bytes: number;
  movedMs: Ms;
  release(): void;
}

/** Over HTTP/2 it is the response's stream that waits for the client. */
const isBlocked = (response: ServerResponse & { readonly stream?: Writable }): boolean =>
  (response.stream ?? response).writableNeedDrain;

function heldBytesOf(bodyBytes: number): number {
  if (bodyBytes <= usualBlockBytes) return bodyBytes;
  const links = Math.min(Math.ceil(bodyBytes / usualBlockBytes), linksMax);
  return usualBlockBytes + streamStateBytes + links * linkBytes;
}

const byResponse = new WeakMap<ServerResponse, Reader>();

/** The reader of a response that was admitted. */
export const readerOf = (response: ServerResponse): Reader =>
  present(byResponse.get(response), 'the reader of a response');

/** How much of a limit a reader uses. */
type Use = (reader: Admitted) => number;

/**
 * The reader that gives way to `client`: the least recently active one of the client that uses
 * most. That client must be left with at least as much as this one will have, or two would take
 * turns at ending each other's downloads. Every client gives way to `null`.
 */
function overShare(
  readers: ReadonlySet<Admitted>,
  use: Use,
  client: string | null,
  wanted: number,
) {
  const used = new Map<string | null, number>();
  for (const reader of readers)
    used.set(reader.client, (used.get(reader.client) ?? 0) + use(reader));
  const totalOf = (reader: Admitted): number => used.get(reader.client) ?? 0;
  const fair = (used.get(client) ?? 0) + wanted;
  return [...readers]
    .filter((reader) => use(reader) > 0 && totalOf(reader) - use(reader) >= fair)
    .sort((a, b) => totalOf(b) - totalOf(a) || a.movedMs - b.movedMs)[0];
}

export function createReaders(
  nowMs: () => Ms = () => performance.now(),
  { readersMax, bytesMax, largeBytesMax, clientOf, yieldsTo }: ReadBudget = apiBudget,
): Readers {
  const memory = createReadMemory();
  const admitted = new Set<Admitted>();
  const listeners: (() => void)[] = [];
  let usedBytes = 0;

  /** Small responses keep their own part, however much the other readers take. */
  function leftOf(limit: number): number {
    if (!yieldsTo) return limit;
    return limit - Math.min(yieldsTo.readers.usedBytes(), largeBytesMax - yieldsTo.bytesMin);
  }

  function makeRoom(fits: () => boolean, inTheWay: () => Admitted | undefined): void {
    for (const { response, movedMs, release } of admitted) {
      if (fits()) return;
      if (!isBlocked(response) || nowMs() - movedMs < stalledMs) continue;
      response.destroy();
      release();
    }
    while (!fits()) {
      const reader = inTheWay();
      if (!reader) throw new AgentError('overloaded', 'too many downloads are running; try later');
      reader.response.destroy();
      reader.release();
    }
  }

  function shrinkTo(limit: number, use: Use): void {
    const used = (): number => [...admitted].reduce((sum, reader) => sum + use(reader), 0);
    makeRoom(
      () => usedBytes <= limit || used() <= limit,
      () => overShare(admitted, use, null, 0),
    );
  }

  yieldsTo?.readers.onGrown(() => {
    // Half of the small responses' part is slack, so that a few small reads end no download.
    shrinkTo(leftOf((largeBytesMax + bytesMax) / 2), ({ bytes }) => (bytes > mebibyte ? bytes : 0));
    shrinkTo(leftOf(bytesMax), ({ bytes }) => bytes);
  });

  const admit: AdmitReader = (exchange) => {
    const { request } = exchange;
    const { socket } = request.raw;
    const response = exchange.reply.raw;
    if (socket.destroyed) throw gone;
    const client = clientOf?.(exchange) ?? '';
    makeRoom(
      () => admitted.size < readersMax,
      () => overShare(admitted, () => 1, client, 1),
    );
    const ended = new AbortController();
    const share = memory.share();
    const release = (): void => {
      if (!admitted.delete(own)) return;
      usedBytes -= own.bytes;
      socket.off('close', release);
      share.close();
      ended.abort(gone);
    };
    const own: Admitted = { response, client, bytes: 0, movedMs: nowMs(), release };
    admitted.add(own);
    // A pipelined response that waits for its turn is not told when the connection closes.
    socket.once('close', release);
    response.once('close', release).once('finish', release);
    response.on('drain', () => {
      own.movedMs = nowMs();
    });
    let listingBytes = 0;
    let largestBlockBytes = usualBlockBytes;

    /** A refusal frees the reader's bytes at once, so one of several listings gets through. */
    function take(bytes: number): void {
      const limit = leftOf(own.bytes + bytes > mebibyte ? largeBytesMax : bytesMax);
      try {
        makeRoom(
          () => usedBytes + bytes <= limit,
          () => overShare(admitted, (other) => other.bytes, client, bytes),
        );
      } catch (thrown) {
        usedBytes -= own.bytes;
        own.bytes = 0;
        throw thrown;
      }
      usedBytes += bytes;
      own.bytes += bytes;
      own.movedMs = nowMs();
      for (const listener of listeners) listener();
    }

    const reader: Reader = {
      signal: ended.signal,
      share,
      reserve: (bodyBytes) => {
        ended.signal.throwIfAborted();
        if (request.method !== 'HEAD') take(heldBytesOf(bodyBytes));
      },
      reserveSoon: async (bodyBytes) => {
        const mayWait = admitted.size <= waitingShareMax * readersMax;
        for (let waitedMs = 0; ; waitedMs += roomEveryMs)
          try {
            return reader.reserve(bodyBytes);
          } catch (thrown) {
            if (!mayWait || ended.signal.aborted || waitedMs >= roomMsMax) throw thrown;
            await sleep(roomEveryMs);
          }
      },
      reserveBlock: (blockBytes) => {
        ended.signal.throwIfAborted();
        if (blockBytes <= largestBlockBytes) return;
        take(blockBytes - largestBlockBytes);
        largestBlockBytes = blockBytes;
      },
      reservePipe: (bodyBytes = Infinity) => {
        ended.signal.throwIfAborted();
        if (request.method !== 'HEAD') take(Math.min(bodyBytes, pipeBytesMax));
      },
      reserveMore: (bytes) => {
        ended.signal.throwIfAborted();
        take(bytes);
      },
      reserveListing: (entries) => {
        ended.signal.throwIfAborted();
        const bytes = entries > 1 ? Math.min(entries * listedEntryBytes, listingBytesMax) : 0;
        if (bytes > listingBytes) take(bytes - listingBytes);
        listingBytes = bytes;
      },
    };
    byResponse.set(response, reader);
    return reader;
  };
  return Object.assign(admit, {
    usedBytes: () => usedBytes,
    onGrown: (listener: () => void) => void listeners.push(listener),
  });
}

const byAgent = new WeakMap<object, Readers>();

/** The readers of all routes of this agent. */
export function readersOf(agent: object): Readers {
  const readers = byAgent.get(agent) ?? createReaders();
  byAgent.set(agent, readers);
  return readers;
}
