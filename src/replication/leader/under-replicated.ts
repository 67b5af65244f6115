/**
 * Counts the pins that lack verified copies. The catalog's survey counts all pins by what their
 * placements let one expect. Only pins that differ from that are stored here, so in a healthy
 * cluster the map is nearly empty however many pins there are.
 */
import type { CidText, Ms } from '#base/brand.ts';
import type { ReplicationState } from '#cluster/catalog/replication/placements.ts';
import type { Survey } from '#cluster/catalog/replication/query-placements.ts';

/** Every new pin lacks copies until its holders have reported them. */
const arrivalMs: Ms = 5000;

interface Deviation {
  readonly expected: ReplicationState;
  readonly found: ReplicationState;
  /** False for a pin that the survey leaves out. */
  readonly isCounted: boolean;
  /** The wall time of the add, while the pin has its first allocation. */
  readonly addedAtMs: Ms | null;
  readonly isUpload?: boolean;
  readonly isWithoutCopy?: boolean;
}

export interface Deviations {
  /** null: the pin no longer exists. */
  note(cid: CidText, states: Deviation | null): void;
  cids(): Iterable<CidText>;
  /** `unexamined` pins may deviate too, so they count as `checking`. */
  counts(survey: Survey, unexamined: number): { checking: number; short: number };
  /** How many of the short pins were added a moment ago, and have enough working holders. */
  arriving(wallMs: Ms): number;
  /** Those of them that are parts of uploads, as of the last call of `arriving`. */
  arrivingUploads(): number;
  /** How many of the short pins no running member has, or can fetch. */
  withoutCopy(): number;
}

export function createDeviations(): Deviations {
  const pins = new Map<CidText, Deviation>();
  const arrivals = new Map<CidText, Ms>();
  const withoutCopy = new Set<CidText>();
  const change = { placed: 0, checking: 0, short: 0 };

  function count({ expected, found, isCounted }: Deviation, sign: 1 | -1): void {
    if (!isCounted) return;
    change[expected] -= sign;
    change[found] += sign;
  }

  return {
    note: (cid, states) => {
      const old = pins.get(cid);
      if (old !== undefined) count(old, -1);
      pins.delete(cid);
      arrivals.delete(cid);
      if (states?.isWithoutCopy && states.isCounted) withoutCopy.add(cid);
      else withoutCopy.delete(cid);
      if (states === null || states.expected === states.found) return;
      pins.set(cid, states);
      count(states, 1);
      const { found, isCounted, addedAtMs } = states;
      if (found === 'short' && isCounted && addedAtMs !== null) arrivals.set(cid, addedAtMs);
    },
    arriving: (wallMs) => {
      // The clock of the node that added it may be ahead.
      for (const [cid, atMs] of arrivals)
        if (Math.abs(wallMs - atMs) >= arrivalMs) arrivals.delete(cid);
      return arrivals.size;
    },
    arrivingUploads: () => [...arrivals.keys()].filter((cid) => pins.get(cid)?.isUpload).length,
    withoutCopy: () => withoutCopy.size,
    cids: () => [...pins.keys(), ...withoutCopy],
    counts: (survey, unexamined) => {
      // The survey is a moment older than the notes, so a pin may be counted twice.
      const within = (value: number, most: number): number => Math.max(0, Math.min(value, most));
      const short = within(survey.short + change.short, survey.pins);
      const checking = Math.max(0, survey.checking + change.checking) + unexamined;
      return { short, checking: within(checking, survey.pins - short) };
    },
  };
}
