/**
 * Tracks the callers that wait for the mirror to take in ipfs-cluster's latest pins. Only a round
 * that begins after a call answers it, and all calls before that round share its one listing.
 */
import type { Ms } from '#base/brand.ts';
import { errorText } from '#base/error.ts';
import { pause, withDeadline } from '#base/system/deadline.ts';

export const catchUpMsMax: Ms = 45_000;
/** The part of that time in which a service may finish its start, as after a boot. */
const startMsMax: Ms = 30_000;
const checkMs: Ms = 250;

type Outcome = PromiseWithResolvers<string | null>;

export interface CatchUpDeps {
  readonly isServiceStarting: () => boolean;
  readonly triggerRound: () => void;
}

export function createCatchUps(deps: CatchUpDeps) {
  let waiting: Outcome | null = null;
  let running: Outcome | null = null;

  async function awaitRound(signal: AbortSignal): Promise<string | null> {
    for (let ms = 0; ms < startMsMax && deps.isServiceStarting(); ms += checkMs) {
      await pause(checkMs, signal);
      signal.throwIfAborted();
    }
    deps.triggerRound();
    waiting ??= Promise.withResolvers();
    return waiting.promise;
  }

  return {
    /** Resolves with the reason of a failure, or null. */
    ask: (stop: AbortSignal): Promise<string | null> =>
      withDeadline(catchUpMsMax, "the leader's mirror", awaitRound, stop).catch(errorText),
    isWaiting: (): boolean => waiting !== null,
    /** A round begins. Returns whether a caller needs it to list. */
    begin: (): boolean => {
      running = waiting ?? running;
      waiting = null;
      return running !== null;
    },
    /** Answers the callers of this round, unless they have their answer. */
    end: (failure: string | null): void => {
      running?.resolve(failure);
      running = null;
    },
  };
}
