/**
 * How often a node republishes an unchanged record. The interval grows with the cluster, so the
 * load per node stays constant. A change is always published at once; repeats only make up for lost
 * messages.
 */
import type { Ms } from '../../brand.ts';

/** Older records are refused, so each is republished well within this time. */
export const recordAgeMsMax: Ms = 30 * 60 * 1000;

/** The longest interval between two publications of a record. */
export const republishMsMax: Ms = recordAgeMsMax / 3;

/** Up to so many members the usual pause holds; beyond, it grows with them. */
const membersUsual = 5;

/**
 * Up to this many members a repeat is pushed like a change. Beyond it, anti-entropy delivers it
 * once to each member instead of once per neighbour.
 */
export const pushedMembersMax = 16;

const crowdFactorMax = 8;

export function republishIntervalMs(usualMs: Ms, members: number): Ms {
  return Math.min(republishMsMax, usualMs * Math.max(1, members / membersUsual));
}

/** Stretches the pauses of work that grows with the members, so that its load stays constant. */
export const crowdFactor = (members: number): number =>
  Math.min(crowdFactorMax, Math.max(1, members / pushedMembersMax));

/**
 * How long a node that starts holds back its first records. Its start changes them several times,
 * and every member would verify each version.
 */
export const firstRecordMs = (members: number): Ms => (members > pushedMembersMax ? 2000 : 0);
