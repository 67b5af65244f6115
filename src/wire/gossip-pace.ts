/**
 * How often a node republishes an unchanged record. The interval grows with the cluster, so the
 * load per node stays constant. A change is always published at once; repeats only make up for lost
 * messages.
 */
import type { Ms } from '../base/brand.ts';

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

export function republishIntervalMs(usualMs: Ms, members: number): Ms {
  return Math.min(republishMsMax, usualMs * Math.max(1, members / membersUsual));
}
