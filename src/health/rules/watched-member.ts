/** What the failure detector remembers of one member. */
import type { Ms } from '../../base/brand.ts';
import { afterReturn, type Flaps, noFlaps } from './flaps.ts';

export type MemberState = 'alive' | 'suspect' | 'failed' | 'left';

export interface Member {
  state: MemberState;
  sinceMs: Ms;
  linked: boolean;
  wasLinked: boolean;
  heardMs: Ms | null;
  incarnation: number;
  beat: number;
  /** This node itself could not reach it, directly or through others. */
  accused: boolean;
  /** Only a record above this clears it: one may have been on its way when it died. */
  clearedAbove: number;
  /** When this node says so unless enough others have; null: it has, or nothing is to be said. */
  tellMs: Ms | null;
  why: string;
  doubt: number;
  /** Since it was alive, others have accused it, too. */
  agreed: boolean;
  flaps: Flaps;
}

/** One of which nothing was heard yet. */
export const newcomer = (nowMs: Ms): Member => ({
  state: 'suspect',
  sinceMs: nowMs,
  linked: false,
  wasLinked: false,
  heardMs: null,
  incarnation: 0,
  beat: 0,
  accused: false,
  clearedAbove: 0,
  tellMs: null,
  why: 'not heard of yet',
  doubt: 0,
  agreed: false,
  flaps: noFlaps,
});

/** It was gone, or began anew, and is there again. */
export function noteReturn(member: Member, nowMs: Ms): void {
  const wasGone = member.state === 'failed' || member.state === 'left';
  member.flaps = afterReturn(member.flaps, wasGone ? member.sinceMs : nowMs, nowMs);
}
