/**
 * Judges the clocks of members by comparing them. No clock is trusted: this node's own counts as
 * wrong when most voters contradict it.
 */
import type { Ms, PeerId } from '#base/brand.ts';

/** Clocks that differ by no more than this agree. */
export const apartMsMax: Ms = 60_000;

/** By peer, how far its clock is ahead of this node's; 0 if they agree. */
export type Readings = ReadonlyMap<PeerId, Ms>;

/**
 * The difference that one question and its answer prove. The peer read its clock at some time in
 * the round trip, so a slow answer is never taken for a wrong clock.
 */
export function provenAheadMs(sample: { theirMs: Ms; receivedMs: Ms; roundTripMs: Ms }): Ms {
  const errorMs = sample.roundTripMs / 2;
  const aheadMs = sample.theirMs + errorMs - sample.receivedMs;
  return Math.abs(aheadMs) - errorMs > apartMsMax ? aheadMs : 0;
}

/**
 * How far the clocks of most voters are ahead of this one at least, or behind it if negative; 0 if
 * there is no such majority. This node and the voters without a reading count as agreeing.
 */
export function majorityAheadMs(readings: Readings, voters: readonly PeerId[]): Ms {
  const sorted = voters.map((peer) => readings.get(peer) ?? 0).sort((a, b) => a - b);
  const half = Math.floor(sorted.length / 2);
  return Math.max(0, sorted.at(-1 - half) ?? 0) + Math.min(0, sorted[half] ?? 0);
}

/** Whether most voters have this node's time. Its own vote is not enough. */
export function isClockConfirmed(
  readings: Readings,
  voters: readonly PeerId[],
  self: PeerId,
): boolean {
  const others = voters.filter((peer) => readings.get(peer) === 0).length;
  return others > 0 && 2 * (others + Number(voters.includes(self))) > voters.length;
}
