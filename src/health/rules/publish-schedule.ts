/**
 * When a node says its health record: another grade at once, points up and down within a grade less
 * often, and what has not changed now and then. The larger the cluster, the rarer the last two, so
 * that what everybody hears does not grow with it. In a large one even another grade must last a
 * while: when the leader is lost all of them change, and the election would drown in the news. Nor
 * may restless nodes make it grow: a node has a few words to say early, and wins a new one with
 * each usual pause. Without any left, even another grade waits for the next.
 */

import type { Ms } from '../../base/brand.ts';
import { refill } from '../../base/token-bucket.ts';
import { pushedMembersMax, republishIntervalMs } from '../../wire/gossip-pace.ts';
import type { Grade } from './grade.ts';

/** In a small cluster an unchanged record is said this often. */
const sayEveryMs: Ms = 10_000;
/** A score that moved by so much is worth telling ... */
const pointsWorthTelling = 5;
/** ... once that has lasted for this share of the usual pause: an election moves all of them. */
const movedShare = 1 / 10;
/** In a cluster too large for pushing everything, another grade must have lasted for this share. */
const gradeShare = 1 / 20;
/** Words that may be said before their time, one soon after the other ... */
const earlyWordsMax = 4;
/** ... of which so many are kept for another grade. */
const wordsForGrades = 2;

/** A record that has not changed is said again after this. */
export const republishMs = (members: number): Ms => republishIntervalMs(sayEveryMs, members);

/** After this a record tells nothing of now: a node that runs would have said it again twice. */
export const recordLastsMs = (members: number): Ms => 3 * republishMs(members);

/** What of the record decides when it is said. */
export interface Judged {
  readonly score: number | null;
  readonly grade: Grade | null;
}

export interface PublishSchedule {
  /** Whether the record is to be said as it is now; asked every second. */
  due(now: Judged, members: number, nowMs: Ms): 'news' | 'again' | null;
  /** It is being said, for whatever reason: accusations don't ask whether they may. */
  said(now: Judged, members: number, nowMs: Ms): void;
}

export function createPublishSchedule(startMs: Ms): PublishSchedule {
  let last: Judged | null = null;
  let lastMs = startMs;
  /** Since when the score is another one than was said. */
  let movedMs: Ms | null = null;
  /** Since when the grade is another one than was said. */
  let regradedMs: Ms | null = null;
  const words = { left: earlyWordsMax, countedMs: startMs };

  return {
    due: ({ score, grade }, members, nowMs) => {
      if (last === null) return 'news';
      const pauseMs = republishMs(members);
      const isTime = nowMs - lastMs >= pauseMs;
      const isCrowd = members > pushedMembersMax;
      // In a crowd only accusations and their answers are pushed to everybody.
      const change = isCrowd ? 'again' : 'news';
      refill(words, earlyWordsMax, pauseMs, nowMs);
      regradedMs = grade === last.grade ? null : (regradedMs ?? nowMs);
      if (regradedMs !== null) {
        const lastsMs = isCrowd ? pauseMs * gradeShare : 0;
        return isTime || (words.left >= 1 && nowMs - regradedMs >= lastsMs) ? change : null;
      }
      if (isTime) return 'again';
      const moved = Math.abs((last.score ?? 0) - (score ?? 0)) >= pointsWorthTelling;
      movedMs = moved ? (movedMs ?? nowMs) : null;
      const lasted = movedMs !== null && nowMs - movedMs >= pauseMs * movedShare;
      return lasted && words.left >= wordsForGrades + 1 ? change : null;
    },
    said: (now, members, nowMs) => {
      const pauseMs = republishMs(members);
      refill(words, earlyWordsMax, pauseMs, nowMs);
      if (last !== null && nowMs - lastMs < pauseMs) words.left = Math.max(0, words.left - 1);
      last = { score: now.score, grade: now.grade };
      lastMs = nowMs;
      movedMs = null;
      regradedMs = null;
    },
  };
}
