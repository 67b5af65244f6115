/** What the failure detector remembers of one member. */
import type { Ms } from '#base/brand.ts';
import { afterReturn, type Flaps, noFlaps } from './flaps.ts';

export type MemberState = 'alive' | 'suspect' | 'failed' | 'left';

export interface Member {
  state: MemberState;
  sinceMs: Ms;
  /** Until then it may still be starting, unless a health record of it is known. */
  startsUntilMs: Ms;
  linked: boolean;
  /** It has had a link, so the lack of one is a sign of its failure. */
  wasLinked: boolean;
  /** It has restarted, and the mesh has until then to dial it again. */
  relinksUntilMs: Ms;
  heardMs: Ms | null;
  /** When its last message or record arrived here. */
  newsMs: Ms;
  incarnation: number;
  beat: number;
  /** This node itself could not reach it, directly or through others. */
  accused: boolean;
  /** Since when this node has held back an accusation, because it was under strain. */
  sparedSinceMs: Ms | null;
  /** It has failed, and published no record since. A new accusation may be about that failure. */
  owesRecord: boolean;
  /** Only a later record clears the member, since one may have been in transit when it died. */
  clearedAbove: number;
  /**
   * When this node publishes its accusation, unless enough others have; null if none is pending.
   */
  publishAtMs: Ms | null;
  why: string;
  doubt: number;
  /** Others have accused it too since it was last alive. */
  agreed: boolean;
  flaps: Flaps;
}

export const unheard = 'not heard of yet';

/** The state of a member that has not been heard yet. */
export const newcomer = (nowMs: Ms, startsUntilMs: Ms): Member => ({
  state: 'suspect',
  sinceMs: nowMs,
  startsUntilMs,
  linked: false,
  wasLinked: false,
  relinksUntilMs: nowMs,
  heardMs: null,
  newsMs: nowMs,
  incarnation: 0,
  beat: 0,
  accused: false,
  sparedSinceMs: null,
  owesRecord: false,
  clearedAbove: 0,
  publishAtMs: null,
  why: unheard,
  doubt: 0,
  agreed: false,
  flaps: noFlaps,
});

/** Records that the member is back after a failure, a departure or a restart. */
export function noteReturn(member: Member, nowMs: Ms): void {
  const wasGone = member.state === 'failed' || member.state === 'left';
  member.flaps = afterReturn(member.flaps, wasGone ? member.sinceMs : nowMs, nowMs);
}
