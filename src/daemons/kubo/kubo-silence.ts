/**
 * Notices that kubo's connections carry nothing any more. Behind a firewall that drops packets, it
 * goes on listing its peers for up to 40 s. Bytes that arrive are the evidence, or else a ping.
 */
import type { Ms } from '#base/brand.ts';

const quietMsMax: Ms = 10_000;
const pingedMax = 8;

export interface Connections {
  readonly peers: readonly string[];
  /** kubo's count of received bytes. */
  readonly bytesIn: unknown;
  readonly isSilent: (peer: string) => Promise<boolean>;
}

/** Returns a function that says whether kubo still hears any of these peers. */
export function createSilenceWatch(nowMs: () => Ms): (now: Connections) => Promise<boolean> {
  let heardMs = nowMs();
  let bytesBefore: unknown = null;
  return async ({ peers, bytesIn, isSilent }) => {
    const [first, ...others] = peers.slice(0, pingedMax);
    if (first === undefined) return false;
    if (bytesIn !== bytesBefore) heardMs = nowMs();
    bytesBefore = bytesIn;
    if (nowMs() - heardMs < quietMsMax) return true;
    if ((await isSilent(first)) && (await Promise.all(others.map(isSilent))).every(Boolean))
      return false;
    heardMs = nowMs();
    return true;
  };
}
