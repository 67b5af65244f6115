/**
 * Decides when the mirror lists the service's pinset, and when it compares. While it finds work, it
 * goes as fast as a small share of the time allows. At rest it lists at a pace that the number of
 * pins sets, and compares each list once.
 */
import type { LogIndex, Ms } from '#base/brand.ts';
import { restAfterListing } from '#daemons/listing-pace.ts';

/** The largest share of the time that listing takes. */
const listShareMax = 1 / 20;

/** What the result of a round depends on, besides the pinset. */
export interface MirrorInputs {
  /** Names the leader's term and the service's process. Either may have another pinset. */
  readonly source: string;
  /** Names the members and their peers, on which the allocation of every pin depends. */
  readonly peers: string;
  readonly appliedIndex: LogIndex;
}

export function createMirrorPace(nowMs: () => Ms) {
  let last: MirrorInputs | null = null;
  let list: { readonly begunMs: Ms; readonly tookMs: Ms; readonly size: number } | null = null;
  let hasWorkedSinceList = false;
  /** How often the scan must still reach the end, to have compared every pin. */
  let endsDue = 0;
  let isScanAtStart = true;

  function scanAll(): void {
    endsDue = isScanAtStart ? 1 : 2;
  }

  function isListDue(): boolean {
    if (list === null) return true;
    const restMs = hasWorkedSinceList ? 0 : restAfterListing(list.size);
    return nowMs() >= list.begunMs + Math.max(restMs, list.tookMs / listShareMax);
  }

  return {
    isListDue,
    /** Whether a round with these inputs can find anything that the last one did not. */
    isRoundDue: (inputs: MirrorInputs): boolean => {
      if (inputs.source !== last?.source) list = null;
      if (inputs.peers !== last?.peers) scanAll();
      const hasChanged = inputs.appliedIndex !== last?.appliedIndex;
      last = inputs;
      return hasChanged || endsDue > 0 || isListDue();
    },
    listed: (begunMs: Ms, size: number): void => {
      list = { begunMs, tookMs: nowMs() - begunMs, size };
      hasWorkedSinceList = false;
      scanAll();
    },
    /** The scan has moved to its next window. */
    scanned: (isAtStart: boolean): void => {
      isScanAtStart = isAtStart;
      if (isAtStart && endsDue > 0) endsDue -= 1;
    },
    scanAll,
    /** A round has found a difference, whether or not it could end it. */
    noteWork: (): void => {
      hasWorkedSinceList = true;
      scanAll();
    },
    /** The list can no longer be trusted. */
    forget: (): void => {
      list = null;
    },
    listedAgoMs: (): Ms | null => list && Math.round(nowMs() - list.begunMs),
  };
}
