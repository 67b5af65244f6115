/**
 * Finds, a page at a time, the pins that need planning although nothing has changed about them:
 * those of a lost or draining node, for example. A sweep runs when the nodes' states change, when
 * work was left undone, and periodically. It reads the pins only if the survey has found unsettled
 * ones, and it takes those with the fewest copies first.
 */
import type { CidText, Ms } from '../../base/brand.ts';
import type { Holder } from '../../catalog/placements.ts';
import type { CidPage, Survey } from '../../catalog/query-placements.ts';

/** Every sweep begins with this many pins, whatever their state. */
const firstPins = 250;
const pageLimit = 1000;
const everyMs: Ms = 60_000;
/** In a quiet cluster, sweeps take at most this share of the time. */
const shareMax = 1 / 20;

export interface Situation {
  readonly holders: readonly Holder[];
  readonly survey: Survey;
  /** Some node lists all its copies, so only a look at every pin shows which ones it lacks. */
  readonly needsAll: boolean;
  readonly paused: boolean;
}

export interface Sweep {
  /** The next pins, or none if no sweep is due. */
  next(situation: Situation): Promise<readonly CidText[]>;
  isRunning(): boolean;
  /** Whether a sweep of every pin is needed and has not ended since the last restart. */
  isOwed(): boolean;
  /** Abandons the running sweep and begins another. */
  restart(): void;
  /** Runs another sweep after the running one. */
  repeat(): void;
}

interface Pass {
  readonly kind: 'first' | 'urgent' | 'rest';
  readonly after: CidText | null;
}

export function createSweep(deps: {
  readonly query: (name: string, args: unknown) => Promise<unknown>;
  readonly nowMs: () => Ms;
}): Sweep {
  let pass: Pass | null = null;
  let begunMs: Ms = 0;
  let dueMs: Ms = -Infinity;
  let isRepeated = false;
  let owed = true;

  async function read(at: Pass, { holders, survey, needsAll }: Situation): Promise<CidPage> {
    const isFiltered = at.kind === 'urgent' || (at.kind === 'rest' && !needsAll);
    return (await deps.query('placements.unsettled', {
      after: at.after,
      limit: at.kind === 'first' ? firstPins : pageLimit,
      holders: isFiltered ? holders : null,
      standingMax: at.kind === 'urgent' ? survey.leastStanding : null,
    })) as CidPage;
  }

  function following({ kind }: Pass, next: CidText | null, situation: Situation): Pass | null {
    const { survey, needsAll } = situation;
    if (kind === 'first' && next === null) return null;
    if (survey.unsettled === 0 && !needsAll) return null;
    const isUrgent = survey.leastStanding !== null;
    if (kind === 'first') return { kind: isUrgent ? 'urgent' : 'rest', after: null };
    if (kind === 'urgent' && (next === null || !isUrgent)) return { kind: 'rest', after: null };
    return next === null ? null : { kind, after: next };
  }

  return {
    next: async (situation) => {
      const isDue = isRepeated || deps.nowMs() >= dueMs || situation.survey.pins <= firstPins;
      if (pass === null && isDue) {
        pass = { kind: 'first', after: null };
        begunMs = deps.nowMs();
        isRepeated = false;
      }
      owed &&= situation.needsAll;
      if (pass === null) return [];
      const { cids, next } = await read(pass, situation);
      pass = following(pass, next, situation);
      if (pass === null) {
        owed = false;
        dueMs = deps.nowMs() + Math.max(everyMs, (deps.nowMs() - begunMs) / shareMax);
      }
      return cids;
    },
    isRunning: () => pass !== null,
    isOwed: () => owed,
    restart: () => {
      pass = null;
      isRepeated = true;
      owed = true;
    },
    repeat: () => {
      isRepeated = true;
    },
  };
}
