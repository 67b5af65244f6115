/**
 * Decides when a node publishes its health record: a new grade or a daemon's new state immediately,
 * score changes within a grade less often, and an unchanged record periodically. The last two get
 * rarer as the cluster grows, so that each node's gossip load stays constant.
 *
 * In a large cluster even a new grade must persist for a while: losing the leader changes every
 * node's grade, and that gossip would disturb the election. A token bucket limits unstable nodes.
 * It allows a few early records and gains one token per regular interval; when it is empty, even a
 * new grade waits.
 */

import type { Ms } from '#base/brand.ts';
import { refill } from '#base/token-bucket.ts';
import { pushedMembersMax, republishIntervalMs } from '#base/wire/cluster/gossip-pace.ts';
import type { Grade } from './grade.ts';

/** In a small cluster an unchanged record is published this often. */
const publishEveryMs: Ms = 10_000;
/** A score change of this size is published early ... */
const scoreChangeMin = 5;
/** ... once it has lasted this share of the regular interval, as an election moves all scores. */
const movedShare = 1 / 10;
/** In a cluster too large to push every record, a new grade must last this share. */
const gradeShare = 1 / 20;
/** How many records may be published early in a burst ... */
const earlyRecordsMax = 4;
/** ... of which this many are reserved for grade changes. */
const recordsForGrades = 2;

/** The interval at which an unchanged record is republished. */
export const republishMs = (members: number): Ms => republishIntervalMs(publishEveryMs, members);

/** After this a record is stale: a running node would have republished it twice. */
export const recordLastsMs = (members: number): Ms => 3 * republishMs(members);

/** The fields of the record that decide when it is published. */
export interface Graded {
  readonly score: number | null;
  readonly grade: Grade | null;
  /** Differs whenever a daemon's state or the code of one of its reasons does. */
  readonly daemons?: string;
}

export interface PublishSchedule {
  /** Whether the record is due for publishing; called every second. */
  due(now: Graded, members: number, nowMs: Ms): 'news' | 'again' | null;
  /** Records a publication for any reason, including accusations, which bypass `due`. */
  said(now: Graded, members: number, nowMs: Ms): void;
}

export function createPublishSchedule(startMs: Ms): PublishSchedule {
  let last: Graded | null = null;
  let lastMs = startMs;
  /** Since when the score has differed from the published one. */
  let movedMs: Ms | null = null;
  /** Since when the grade has differed from the published one. */
  let regradedMs: Ms | null = null;
  /** Since when the daemons have differed from the published ones. */
  let daemonsChangedMs: Ms | null = null;
  const bucket = { tokens: earlyRecordsMax, countedMs: startMs };

  return {
    due: ({ score, grade, daemons }, members, nowMs) => {
      if (last === null) return 'news';
      const pauseMs = republishMs(members);
      const isTime = nowMs - lastMs >= pauseMs;
      const isCrowd = members > pushedMembersMax;
      // In a large cluster, only accusations and refutations are pushed to every node.
      const change = isCrowd ? 'again' : 'news';
      refill(bucket, { capacity: earlyRecordsMax, intervalMs: pauseMs }, nowMs);
      regradedMs = grade === last.grade ? null : (regradedMs ?? nowMs);
      const lastsMs = isCrowd ? pauseMs * gradeShare : 0;
      if (regradedMs !== null)
        return isTime || (bucket.tokens >= 1 && nowMs - regradedMs >= lastsMs) ? change : null;
      daemonsChangedMs = daemons === last.daemons ? null : (daemonsChangedMs ?? nowMs);
      const haveChanged = daemonsChangedMs !== null && nowMs - daemonsChangedMs >= lastsMs;
      // A daemon that keeps crashing must leave a record for the grade.
      if (haveChanged && bucket.tokens >= 2) return change;
      if (isTime) return 'again';
      const moved = Math.abs((last.score ?? 0) - (score ?? 0)) >= scoreChangeMin;
      movedMs = moved ? (movedMs ?? nowMs) : null;
      const lasted = movedMs !== null && nowMs - movedMs >= pauseMs * movedShare;
      return lasted && bucket.tokens >= recordsForGrades + 1 ? change : null;
    },
    said: (now, members, nowMs) => {
      const pauseMs = republishMs(members);
      refill(bucket, { capacity: earlyRecordsMax, intervalMs: pauseMs }, nowMs);
      if (last !== null && nowMs - lastMs < pauseMs) bucket.tokens = Math.max(0, bucket.tokens - 1);
      last = now;
      lastMs = nowMs;
      movedMs = null;
      regradedMs = null;
      daemonsChangedMs = null;
    },
  };
}
