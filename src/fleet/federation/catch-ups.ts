/**
 * Tracks the callers that wait for the mirror to take in ipfs-cluster's latest pins. Only a round
 * that begins after a call answers it, and all calls before that round share its one listing.
 */
import type { Ms } from '../../base/brand.ts';
import { errorText } from '../../base/error.ts';
import { withDeadline } from '../../system/deadline.ts';

export const catchUpMsMax: Ms = 45_000;

type Outcome = PromiseWithResolvers<string | null>;

export function createCatchUps() {
  let waiting: Outcome | null = null;
  let running: Outcome | null = null;

  return {
    /** Resolves with the reason of a failure, or null. */
    ask: (stop: AbortSignal): Promise<string | null> => {
      waiting ??= Promise.withResolvers();
      const { promise } = waiting;
      return withDeadline(catchUpMsMax, "the leader's mirror", () => promise, stop).catch(
        errorText,
      );
    },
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
