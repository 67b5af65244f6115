/**
 * The leader's lease and its right to act. The lease starts when the latest heartbeat acknowledged
 * by a majority (of each half) was sent. It is measured on the leader's clock, shortened by the
 * clock-rate bound, and void if the machine was suspended since.
 *
 * A leader acts only if its lease is valid, all promises to earlier leaders have expired, and it
 * has applied all entries of earlier terms.
 */

import type { Ms } from '#base/brand.ts';
import type { Now } from '#base/clock.ts';
import type { ActingReason } from '#base/wording/election-text.ts';
import type { LeaderState } from './leader-state.ts';
import { reached } from './quorum.ts';
import type { RaftState } from './state.ts';
import { leaseLengthMs, skippedMsMax } from './timing.ts';

/** The newest heartbeat round that a majority has acknowledged. */
export function quorumRound(core: RaftState, lead: LeaderState): number {
  return reached(core.log.configuration, (peer) =>
    peer === core.id ? lead.round : (lead.progress.get(peer)?.ackedRound ?? 0),
  );
}

/** When the lease ends on this clock; -Infinity without one. */
export function leaseUntilMs(core: RaftState, now: Now): Ms {
  const { lead } = core;
  if (!lead || lead.leaseDropped) return Number.NEGATIVE_INFINITY;
  const round = quorumRound(core, lead);
  // A single voter is its own majority, so its lease always starts now.
  const sent = round === lead.round && isAlone(core) ? now : lead.rounds.sentAt(round);
  // Wall time set back may hide a suspension: a change in either direction voids the lease.
  const skippedMs = sent ? Math.abs(now.skippedMs - sent.skippedMs) : 0;
  if (!sent || skippedMs > skippedMsMax) return Number.NEGATIVE_INFINITY;
  return sent.monoMs + leaseLengthMs(core.options.timing.leaseMs);
}

export function isAlone(core: RaftState): boolean {
  const { voters, outgoing } = core.log.configuration;
  return voters.length === 1 && voters[0] === core.id && !outgoing;
}

export function leaseValid(core: RaftState, now: Now): boolean {
  return now.monoMs < leaseUntilMs(core, now);
}

/** Why this node may not act, or null; `untilMs` is the end of its lease. */
export function whyNotActing(
  core: RaftState,
  now: Now,
  untilMs: Ms = leaseUntilMs(core, now),
): ActingReason | null {
  const { lead } = core;
  if (!lead) return 'not-leader';
  if (core.broken) return core.broken;
  if (lead.leaseDropped) return 'lease-dropped';
  if (now.monoMs >= untilMs) return 'no-lease';
  if (now.monoMs < lead.actAfterMs) return 'older-promise-runs';
  if (!lead.committedOwn || core.applied < lead.termStart) return 'not-caught-up';
  return null;
}
