/**
 * Log commands for maintenance: drain, pause and stop reservation. They are in the log so that they
 * survive restarts and changes of leader. A drain and a pause record who asked and why.
 */
import { z } from 'zod';

const peer = z.string().min(1).max(128);
const owner = z.string().min(1).max(128);
const reason = z.string().max(500);

const drainSet = z.looseObject({ type: z.literal('drain.set'), peer, owner, reason });
const drainClear = z.looseObject({ type: z.literal('drain.clear'), peer });

const pauseSet = z.looseObject({
  type: z.literal('pause.set'),
  owner,
  reason,
  /** Wall time, in ms since the Unix epoch; null if the pause lasts until an operator resumes. */
  expiresAtMs: z.number().nullable(),
});
const pauseClear = z.looseObject({ type: z.literal('pause.clear') });

/** The longest stop reservation. */
export const stopTurnMsMax = 600_000;

/**
 * Reserves the right to stop for one member at a time. The leader decides that the previous
 * reservation is over and names its entry, so one of two concurrent requests is refused.
 */
const stopReserve = z.looseObject({
  type: z.literal('stop.reserve'),
  peer,
  forMs: z.number().min(1).max(stopTurnMsMax),
  /** The entry of the reservation that this one replaces; 0 if there was none. */
  expectedVersion: z.int().min(0),
});
const stopRelease = z.looseObject({ type: z.literal('stop.release'), peer });

export const operationCommands = [
  drainSet,
  drainClear,
  pauseSet,
  pauseClear,
  stopReserve,
  stopRelease,
] as const;
