/**
 * The score that elections use. A leader's failed daemon counts only after a while. By then it is
 * healed, or the members that share the fault have reported it, and none of them gets the lead.
 */
import type { Ms } from '#base/brand.ts';
import { daemonTypes } from '#base/wire/enums.ts';
import { degradedFrom } from './grade.ts';
import { type NodeScore, nodeScore } from './score.ts';

const graceMs: Ms = 15_000;

/** The returned function takes every new score of this node. */
export function createElectionScore(): (own: NodeScore, leads: boolean, nowMs: Ms) => number {
  let lowSinceMs: Ms | null = null;
  return ({ score, components }, leads, nowMs) => {
    lowSinceMs = score < degradedFrom ? (lowSinceMs ?? nowMs) : null;
    if (!leads || lowSinceMs === null || nowMs - lowSinceMs >= graceMs) return score;
    return nodeScore(components.filter(({ name }) => !daemonTypes.some((type) => type === name)))
      .score;
  };
}
