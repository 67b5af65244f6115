/**
 * Finds, a page at a time, the pins that need planning although nothing has changed about them:
 * those of a lost or draining node, for example. A sweep runs when the nodes' states change, when
 * work was left undone, and periodically. It reads the pins only if the survey has found unsettled
 * ones, and it takes those with the fewest copies first.
 */
import type { CidText, Ms, PeerId } from '#base/brand.ts';
import type { PlacementNode } from '#cluster/catalog/replication/placements.ts';
import type { CidPage, Survey } from '#cluster/catalog/replication/query-placements.ts';
import type { Procedure } from '../machine/runtime.ts';
import type { LeaderContext } from './api.ts';

const everyMs: Ms = 60_000;
/** In a quiet cluster, sweeps take at most this share of the time. */
const shareMax = 1 / 20;
/** Pins that fit the first page are swept much sooner, but not in every round of a busy cluster. */
const apartMsPerPin: Ms = 10;

export interface Situation {
  readonly nodeStates: readonly PlacementNode[];
  /** The members that are down. A move to one of them is undone. */
  readonly failed: readonly PeerId[];
  readonly survey: Survey;
  /** Some node lists all its copies, so only a look at every pin shows which ones it lacks. */
  readonly needsAll: boolean;
  readonly paused: boolean;
}

export interface Sweep {
  /** The next pins, or none if no sweep is due. */
  next(situation: Situation): Procedure<readonly CidText[]>;
  isRunning(): boolean;
  /** Whether a sweep of every pin is needed and has not ended since the last restart. */
  isOwed(): boolean;
  /** Whether a sweep has ended since the last restart. */
  hasEnded(): boolean;
  /** Abandons the running sweep and begins another. */
  restart(): void;
  /** Runs another sweep after the running one. */
  repeat(): void;
}

interface Pass {
  /** Every sweep begins with the first pins, whatever their state. */
  readonly kind: 'first' | 'urgent' | 'rest';
  readonly after: CidText | null;
}

export function createSweep({ query, runtime, limits }: LeaderContext): Sweep {
  let pass: Pass | null = null;
  let begunMs: Ms = 0;
  let dueMs: Ms = -Infinity;
  let isRepeated = false;
  let owed = true;
  let hasEnded = false;

  function* read(at: Pass, { nodeStates, survey, needsAll }: Situation): Procedure<CidPage> {
    const isFiltered = at.kind === 'urgent' || (at.kind === 'rest' && !needsAll);
    return yield* query('placements.unsettled', {
      after: at.after,
      limit: at.kind === 'first' ? limits.firstPins : limits.page,
      nodeStates: isFiltered ? nodeStates : null,
      standingMax: at.kind === 'urgent' ? survey.leastStanding : null,
    });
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

  function isDue({ pins }: Survey): boolean {
    if (isRepeated || runtime.nowMs() >= dueMs) return true;
    return pins <= limits.firstPins && runtime.nowMs() - begunMs >= pins * apartMsPerPin;
  }

  return {
    *next(situation) {
      if (pass === null && isDue(situation.survey)) {
        pass = { kind: 'first', after: null };
        begunMs = runtime.nowMs();
        isRepeated = false;
      }
      owed &&= situation.needsAll;
      if (pass === null) return [];
      const { cids, next } = yield* read(pass, situation);
      pass = following(pass, next, situation);
      if (pass === null) {
        owed = false;
        hasEnded = true;
        dueMs = runtime.nowMs() + Math.max(everyMs, (runtime.nowMs() - begunMs) / shareMax);
      }
      return cids;
    },
    isRunning: () => pass !== null,
    isOwed: () => owed,
    hasEnded: () => hasEnded,
    restart: () => {
      pass = null;
      isRepeated = true;
      owed = true;
      hasEnded = false;
    },
    repeat: () => {
      isRepeated = true;
    },
  };
}
