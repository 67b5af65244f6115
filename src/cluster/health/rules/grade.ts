/**
 * Maps a score to a grade: healthy from 85, degraded from 60, unhealthy below. Hysteresis keeps a
 * score near a threshold from flapping. The grade changes immediately only if the score passes the
 * threshold by `marginPoints`, and otherwise after it has stayed across for `settleMs`.
 */
import type { Ms } from '#base/brand.ts';

export type Grade = 'healthy' | 'degraded' | 'unhealthy';

export const healthyGradeFrom = 85;
export const degradedFrom = 60;
export const marginPoints = 5;
const settleMs: Ms = 10_000;

export function gradeOf(score: number): Grade {
  if (score >= healthyGradeFrom) return 'healthy';
  return score >= degradedFrom ? 'degraded' : 'unhealthy';
}

export interface Grading {
  readonly grade: Grade;
  /** Since when the score has disagreed with the grade; null if it agrees. */
  readonly otherSinceMs: Ms | null;
}

/** The grade after a new score; `before` is null for the first. */
export function regrade(before: Grading | null, score: number, nowMs: Ms): Grading {
  const next = gradeOf(score);
  if (before === null || next === before.grade) return { grade: next, otherSinceMs: null };
  const isClear = [score - marginPoints, score + marginPoints].every(
    (near) => gradeOf(near) !== before.grade,
  );
  const sinceMs = before.otherSinceMs ?? nowMs;
  if (isClear || nowMs - sinceMs >= settleMs) return { grade: next, otherSinceMs: null };
  return { grade: before.grade, otherSinceMs: sinceMs };
}
