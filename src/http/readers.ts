/**
 * Admits the requests that read content. They share one budget, because every download holds a few
 * blocks in buffers for as long as its client likes. A request beyond the budget is refused at once
 * with 503, unless a download that has stalled can be ended in its place.
 */
import type { ServerResponse } from 'node:http';
import type { Writable } from 'node:stream';
import type { Agent } from '../agent/api.ts';
import type { Ms } from '../base/brand.ts';
import { AgentError } from '../base/error.ts';
import { createReadMemory, type ReadShare } from '../content/formats/read-memory.ts';
import type { Exchange } from './route.ts';

const mebibyte = 1024 * 1024;

export interface ReadBudget {
  readonly readersMax: number;
  readonly bytesMax: number;
  /** Responses above 1 MiB leave the rest to small ones. */
  readonly largeBytesMax: number;
}

const apiBudget: ReadBudget = {
  readersMax: 256,
  bytesMax: 128 * mebibyte,
  largeBytesMax: 96 * mebibyte,
};
/** A stream buffers at most this much, however long it is. */
const streamBytesMax = 4 * mebibyte;
const listedEntryBytes = 512;
/** So one listing of any size fits, and a second one as large does not. */
const listingBytesMax = 64 * mebibyte;
const stalledMs: Ms = 30_000;

export interface Reader {
  /** Aborted when the response has ended or the client has left. */
  readonly signal: AbortSignal;
  readonly share: ReadShare;
  /** Reserves the buffers for a body of this size, and for a listing. Throws `overloaded`. */
  reserve(bodyBytes: number, listedEntries?: number): void;
}

/** Throws `overloaded`. The reader is released when its response ends. */
export type AdmitReader = (exchange: Exchange) => Reader;

interface Admitted {
  readonly response: ServerResponse;
  bytes: number;
  movedMs: Ms;
  release(): void;
}

/** Over HTTP/2 it is the response's stream that waits for the client. */
const isBlocked = (response: ServerResponse & { readonly stream?: Writable }): boolean =>
  (response.stream ?? response).writableNeedDrain;

export function createReaders(
  nowMs: () => Ms = () => performance.now(),
  { readersMax, bytesMax, largeBytesMax }: ReadBudget = apiBudget,
): AdmitReader {
  const memory = createReadMemory();
  const admitted = new Set<Admitted>();
  let usedBytes = 0;

  function makeRoom(fits: () => boolean): void {
    for (const { response, movedMs, release } of admitted) {
      if (fits()) return;
      if (!isBlocked(response) || nowMs() - movedMs < stalledMs) continue;
      response.destroy();
      release();
    }
    if (!fits()) throw new AgentError('overloaded', 'too many downloads are running; try later');
  }

  return ({ request, reply: { raw: response } }) => {
    const { socket } = request.raw;
    const gone = new AgentError('stopped', 'the client has left');
    if (socket.destroyed) throw gone;
    makeRoom(() => admitted.size < readersMax);
    const ended = new AbortController();
    const share = memory.share();
    const release = (): void => {
      if (!admitted.delete(own)) return;
      usedBytes -= own.bytes;
      socket.off('close', release);
      share.close();
      ended.abort(gone);
    };
    const own: Admitted = { response, bytes: 0, movedMs: nowMs(), release };
    admitted.add(own);
    // A pipelined response that waits for its turn is not told when the connection closes.
    socket.once('close', release);
    response.once('close', release).once('finish', release);
    response.on('drain', () => {
      own.movedMs = nowMs();
    });
    return {
      signal: ended.signal,
      share,
      reserve: (bodyBytes, listedEntries = 0) => {
        ended.signal.throwIfAborted();
        if (request.method === 'HEAD') return;
        const bytes =
          Math.min(bodyBytes, streamBytesMax) +
          Math.min(listedEntries * listedEntryBytes, listingBytesMax);
        makeRoom(() => usedBytes + bytes <= (bytes > mebibyte ? largeBytesMax : bytesMax));
        usedBytes += bytes;
        own.bytes += bytes;
        own.movedMs = nowMs();
      },
    };
  };
}

const byAgent = new WeakMap<Agent, AdmitReader>();

/** The readers of all routes of this agent. */
export function readersOf(agent: Agent): AdmitReader {
  const readers = byAgent.get(agent) ?? createReaders();
  byAgent.set(agent, readers);
  return readers;
}
