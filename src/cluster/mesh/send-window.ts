/**
 * Limits the bulk bytes in flight on a connection, because heartbeats queue behind them. The window
 * is what the link delivers in its shortest round trip plus a tolerated delay. The tolerated delay
 * is one more round trip on a long link, which TCP needs to recover from a loss, unless the
 * heartbeats can't wait that long.
 */
import type { Ms } from '#base/brand.ts';

/** After this long with nothing in flight, the link may have changed, and is measured again. */
const forgetMs: Ms = 2000;
/** One late acknowledgement shrinks the window at most to this share, as the peer may be busy. */
const shrinkFactor = 0.75;

export interface SendWindowOptions {
  readonly bytesMin: number;
  readonly bytesFirst: number;
  readonly bytesMax: number;
  /** The delay that is tolerated on a short link. */
  readonly queueMs: Ms;
  /**
   * The round trip of the resting link, if known. The first piece may wait behind those of another
   * connection on the same uplink. A window that took that for the distance would starve the other.
   */
  readonly restingMs?: () => Ms;
  /** The longest round trip that heartbeats can afford, if there is a limit. */
  readonly longestMs?: () => Ms;
  /** Allowed beyond the target. Windows that share an uplink then tend to equal rates. */
  readonly extraBytes?: number;
}

export interface SendWindow {
  bytesAllowed(nowMs: Ms): number;
  /** `beganMs`: when the first bytes of the piece were written, if that was earlier. */
  sent(bytes: number, nowMs: Ms, beganMs?: Ms): void;
  /** The oldest piece in flight has arrived. */
  acknowledged(nowMs: Ms): void;
  readonly bytesInFlight: number;
}

interface Piece {
  readonly bytes: number;
  readonly beganMs: Ms;
  readonly sentMs: Ms;
  readonly deliveredBefore: number;
}

export function createSendWindow(options: SendWindowOptions): SendWindow {
  const { bytesMin, bytesFirst, bytesMax, queueMs, restingMs, longestMs, extraBytes = 0 } = options;
  const flight: Piece[] = [];
  let allowed = bytesFirst;
  let inFlight = 0;
  let delivered = 0;
  let shortestMs = Number.POSITIVE_INFINITY;
  let acknowledgedMs = 0;
  /** When the first acknowledgement came after the last piece was sent. */
  let drainsSinceMs: Ms | null = null;

  function bytesAllowed(nowMs: Ms): number {
    if (flight.length === 0 && nowMs - acknowledgedMs > forgetMs) {
      allowed = bytesFirst;
      shortestMs = Number.POSITIVE_INFINITY;
    }
    return allowed;
  }

  return {
    bytesAllowed,
    sent(bytes, nowMs, beganMs = nowMs) {
      flight.push({ bytes, beganMs, sentMs: nowMs, deliveredBefore: delivered });
      inFlight += bytes;
      drainsSinceMs = null;
    },
    acknowledged(nowMs) {
      const piece = flight.shift();
      if (!piece) return;
      inFlight -= piece.bytes;
      delivered += piece.bytes;
      acknowledgedMs = nowMs;
      drainsSinceMs ??= nowMs;
      const tookMs = Math.max(0.01, nowMs - piece.sentMs);
      shortestMs = Math.min(shortestMs, tookMs, restingMs?.() ?? tookMs);
      const spareMs = Math.max(queueMs, (longestMs?.() ?? Infinity) - shortestMs);
      const targetMs = shortestMs + Math.max(queueMs, Math.min(shortestMs, spareMs));
      const rate = (delivered - piece.deliveredBefore) / Math.max(tookMs, nowMs - piece.beganMs);
      // A traffic shaper lets a first burst pass at any rate, so the window grows in steps.
      const fitting = Math.min(rate * targetMs + extraBytes, allowed + 2 * piece.bytes);
      // A sender with little to send measures a low rate, so only a late piece lowers the window.
      const kept = tookMs > targetMs ? allowed * shrinkFactor : allowed;
      // With nothing in flight, the next write puts a whole window into the queue at once. It will
      // wait there for as long as this one took to drain.
      const burstMs = flight.length === 0 ? Math.min(targetMs, nowMs - drainsSinceMs) : 0;
      const share = burstMs > spareMs ? spareMs / burstMs : 1;
      const wanted = Math.max(kept, fitting) * share;
      allowed = Math.floor(Math.min(bytesMax, Math.max(bytesMin, wanted)));
    },
    get bytesInFlight() {
      return inFlight;
    },
  };
}
