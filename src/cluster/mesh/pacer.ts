/**
 * Paces the bulk streams of one connection: log entries, proposals, requests and answers. After
 * each piece it sends a ping on a stream of its own. The ping travels behind the piece, so its
 * answer acknowledges the piece to the send window. Every release answers such pings.
 */
import type { Connection, Stream } from '@libp2p/interface';
import type { Ms } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import { createFrameDecoder, encodeCall, encodeFrames } from '#base/wire/encoding/frame.ts';
import { callProtocol } from './protocols.ts';
import { createSendWindow, type SendWindow } from './send-window.ts';

const limits = { bytesMin: 16 * 1024, bytesFirst: 32 * 1024, bytesMax: 512 * 1024, queueMs: 50 };
const pieceBytesMin = limits.bytesMin / 2;
const extraBytes = pieceBytesMin;
const piecesPerWindow = 4;
/** The rest of a lease is for the heartbeats' interval, clock drift and busy processes. */
const leaseShare = 0.4;
const openTimeoutMs: Ms = 5000;
const pongBytesMax = 64;
const ping = encodeFrames([encodeCall({ type: 'ping', id: 0 })]);

export interface Pacer {
  /** How many bytes may be written now. If none, `wake` is called once when that has changed. */
  room(wake: () => void): number;
  wrote(bytes: number): void;
  /** Takes the shortest of the link's recent round trips. */
  setRoundTrip(ms: Ms): void;
  /** Takes the length of the lease that heartbeats on this link renew. */
  setLease(ms: Ms): void;
}

export function createPacer(connection: Pick<Connection, 'newStream'>): Pacer {
  const waiting = new Set<() => void>();
  let roundTripMs = Number.POSITIVE_INFINITY;
  let longestMs = Number.POSITIVE_INFINITY;
  const terms = { ...limits, extraBytes, restingMs: () => roundTripMs, longestMs: () => longestMs };
  let window: SendWindow = createSendWindow(terms);
  let pings: Stream | 'opening' | null = null;
  /** Bytes written since the last ping. */
  let unmarked = 0;
  let beganMs: Ms = 0;
  let servedLast: (() => void) | null = null;

  const allowed = (): number => window.bytesAllowed(performance.now());
  const pieceBytes = (): number => Math.max(pieceBytesMin, Math.ceil(allowed() / piecesPerWindow));

  /** The writers take turns, so a request does not wait for the end of a large append. */
  function wakeAll(): void {
    if (servedLast !== null && waiting.delete(servedLast)) waiting.add(servedLast);
    const wakes = [...waiting];
    waiting.clear();
    for (const wake of wakes) wake();
  }

  /** No answer will come, so the writers start again with a new window. */
  function reset(): void {
    pings = null;
    unmarked = 0;
    window = createSendWindow(terms);
    wakeAll();
  }

  function attach(stream: Stream): void {
    const decoder = createFrameDecoder(pongBytesMax);
    pings = stream;
    stream.addEventListener('close', reset, { once: true });
    stream.addEventListener('remoteCloseWrite', () => stream.abort(new Error('half closed')));
    stream.addEventListener('message', ({ data }) => {
      try {
        for (const _pong of decoder.push(data.subarray())) window.acknowledged(performance.now());
      } catch (thrown) {
        stream.abort(asAgentError(thrown));
      }
      mark();
      wakeAll();
    });
    if (stream.status === 'open') mark();
    else reset();
  }

  /** Sends a ping if a whole piece has been written since the last one. */
  function mark(): void {
    if (pings === 'opening' || unmarked < pieceBytes()) return;
    if (pings === null) {
      pings = 'opening';
      const signal = AbortSignal.timeout(openTimeoutMs);
      connection.newStream(callProtocol, { signal }).then(attach, reset);
      return;
    }
    window.sent(unmarked, performance.now(), beganMs);
    unmarked = 0;
    try {
      pings.send(ping);
    } catch (thrown) {
      pings.abort(asAgentError(thrown));
    }
  }

  return {
    room(wake) {
      // The window may have been forgotten since the last write.
      mark();
      const free = allowed() - window.bytesInFlight - unmarked;
      if (free > 0) servedLast = wake;
      else waiting.add(wake);
      return Math.max(0, Math.min(free, pieceBytes()));
    },
    setRoundTrip(ms) {
      roundTripMs = ms;
    },
    setLease(ms) {
      longestMs = ms * leaseShare;
    },
    wrote(bytes) {
      if (unmarked === 0) beganMs = performance.now();
      unmarked += bytes;
      mark();
    },
  };
}

const pacers = new WeakMap<Connection, Pacer>();

/** The one pacer that all bulk streams of this connection share. */
export function pacerOf(connection: Connection): Pacer {
  const pacer = pacers.get(connection) ?? createPacer(connection);
  pacers.set(connection, pacer);
  return pacer;
}
