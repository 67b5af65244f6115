/**
 * Limits the bytes that this node sends to other zones. All connections share one token bucket.
 * Each reserves one short slice at a time, so they take turns, and the uplink sees no bursts.
 */
import type { Ms } from '#base/brand.ts';
import { createMutex } from '#base/system/mutex.ts';
import { refill, type TokenBucket } from '#base/token-bucket.ts';
import type { SendSettings } from '../api.ts';

/** The limit as it applies to one host. */
export interface Throttle {
  /** The most bytes for one turn; Infinity if the host is not limited now. */
  sliceBytes(): number;
  /** Counts the bytes, and resolves when they may be sent. */
  turn(bytes: number): Promise<void>;
}

export interface SendLimit {
  set(settings: SendSettings): void;
  throttleOf(host: string): Throttle;
  /** Takes turns for bytes that leave by another way. All such callers together are one sender. */
  turnsFor(host: string, bytes: number): Promise<void>;
  /** The limited bytes a second, over the last few seconds. */
  rate(): number;
}

const sliceMs: Ms = 50;
/** A timer that fires this late costs no tokens. */
const burstMs: Ms = 100;
const rateMs: Ms = 5000;

const monoMs = (): Ms => performance.now();

export function createSendLimit(): SendLimit {
  let bytesPerMs = Number.POSITIVE_INFINITY;
  let hosts = new Set<string>();
  /** In bytes. It is in debt by those that were reserved and still wait. */
  const bucket: TokenBucket = { tokens: 0, countedMs: Number.NEGATIVE_INFINITY };
  const sent: { readonly atMs: Ms; readonly bytes: number }[] = [];

  function forgetOld(): void {
    const sinceMs = monoMs() - rateMs;
    while (sent[0] !== undefined && sent[0].atMs <= sinceMs) sent.shift();
  }

  const isLimited = (host: string): boolean => Number.isFinite(bytesPerMs) && hosts.has(host);

  async function turn(bytes: number): Promise<void> {
    refill(bucket, { capacity: burstMs * bytesPerMs, intervalMs: 1 / bytesPerMs }, monoMs());
    const waitMs = -bucket.tokens / bytesPerMs;
    bucket.tokens -= bytes;
    if (waitMs > 0) await new Promise((resolve) => setTimeout(resolve, waitMs));
    forgetOld();
    sent.push({ atMs: monoMs(), bytes });
  }

  const sliceBytes = (host: string): number =>
    isLimited(host) ? Math.ceil(bytesPerMs * sliceMs) : Infinity;
  const oneAtATime = createMutex();

  return {
    set: (settings) => {
      bytesPerMs = (settings.bytesPerSecond ?? Number.POSITIVE_INFINITY) / 1000;
      hosts = new Set(settings.hosts);
    },
    throttleOf: (host) => ({
      sliceBytes: () => sliceBytes(host),
      turn: async (bytes) => (isLimited(host) ? turn(bytes) : undefined),
    }),
    turnsFor: (host, bytes) =>
      oneAtATime(async () => {
        for (let left = bytes; left > 0 && isLimited(host);) {
          const slice = Math.min(left, sliceBytes(host));
          left -= slice;
          await turn(slice);
        }
      }),
    rate: () => {
      forgetOld();
      return Math.round((sent.reduce((sum, { bytes }) => sum + bytes, 0) * 1000) / rateMs);
    },
  };
}
