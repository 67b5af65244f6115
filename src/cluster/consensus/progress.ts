/**
 * What a leader knows of one peer's log and state. `probe` sends one append and waits, `replicate`
 * pipelines within a window, `snapshot` waits for a streamed snapshot.
 *
 * Invariant: match < next; inflight entries and bytes stay within their maxima.
 */
import type { LogIndex, Ms, PeerId, Term } from '#base/brand.ts';
import { behindMax, isVoteless } from './voter-liveness.ts';

/** Appends in flight to one peer. */
export const inflightMax = 64;
/** Bytes in flight to one peer. */
export const inflightBytesMax = 4 * 1024 * 1024;
/** Entries and bytes of one append. */
export const appendEntriesMax = 1024;
export const appendBytesMax = 512 * 1024;

interface Inflight {
  readonly end: LogIndex;
  readonly bytes: number;
  readonly sentMs: Ms;
}

export interface Progress {
  readonly peer: PeerId;
  mode: 'probe' | 'replicate' | 'snapshot';
  next: LogIndex;
  match: LogIndex;
  inflight: Inflight[];
  inflightBytes: number;
  /** When the probe was sent or a snapshot was requested; null if the leader may send. */
  waitingSinceMs: Ms | null;
  /** When an empty append last asked whether those in flight were lost. */
  checkedMs: Ms;
  /** When entries were last sent. */
  sentMs: Ms;
  /** The last commit was made without this peer. */
  isSpare: boolean;
  sentCommit: LogIndex;
  /** When to send the commit index in an empty append; null if none is pending. */
  commitDueMs: Ms | null;
  /** Newest heartbeat round of this term that the peer acknowledged. */
  ackedRound: number;
  /** The newest that it was sent. */
  sentRound: number;
  /** The peer's clock in its last heartbeat reply, and when that reply arrived here. */
  clock: { readonly peerMs: Ms; readonly arrivedMs: Ms } | null;
  lastAckMs: Ms;
  rttMs: Ms | null;
  cannotLead: string | null;
  /** Since when the peer has reported that it cannot vote; null if it can. */
  votelessSinceMs: Ms | null;
  /** Since when entries have waited for the peer without its storing any, or null. */
  stuckSinceMs: Ms | null;
  /** Since when full-sized packets between it and the leader have been lost, or null. */
  narrowSinceMs: Ms | null;
  stalled: boolean;
  applied: LogIndex;
  /** Since when the peer has been responsive, caught up and electable, or null. */
  steadySinceMs: Ms | null;
}

export function createProgress(peer: PeerId, lastIndex: LogIndex, nowMs: Ms): Progress {
  return {
    peer,
    mode: 'probe',
    next: lastIndex + 1,
    match: 0,
    inflight: [],
    inflightBytes: 0,
    waitingSinceMs: null,
    checkedMs: nowMs,
    sentMs: Number.NEGATIVE_INFINITY,
    isSpare: false,
    sentCommit: 0,
    commitDueMs: null,
    ackedRound: 0,
    sentRound: 0,
    clock: null,
    lastAckMs: nowMs,
    rttMs: null,
    cannotLead: 'unheard',
    votelessSinceMs: null,
    stuckSinceMs: null,
    narrowSinceMs: null,
    stalled: false,
    applied: 0,
    steadySinceMs: null,
  };
}

/** Records a heartbeat reply and the state that the peer reports in it. */
export function noteAnswer(
  progress: Progress,
  { cannotLead, stalled, applied }: Pick<Progress, 'cannotLead' | 'stalled' | 'applied'>,
  nowMs: Ms,
): void {
  progress.lastAckMs = nowMs;
  progress.cannotLead = cannotLead;
  progress.stalled = stalled;
  progress.applied = applied;
  progress.votelessSinceMs = isVoteless(cannotLead) ? (progress.votelessSinceMs ?? nowMs) : null;
}

/** Updates `steadySinceMs`: the peer must be responsive, caught up and able to lead. */
export function noteSteady(progress: Progress, commit: LogIndex, nowMs: Ms): void {
  const caughtUp = progress.match >= commit - behindMax && progress.cannotLead !== 'unheard';
  const able = progress.cannotLead === null || progress.cannotLead === 'not-a-voter';
  if (caughtUp && able) progress.steadySinceMs ??= nowMs;
  else progress.steadySinceMs = null;
}

/** Updates the times since which the peer has stored no entry, and could receive no large one. */
export function noteStoring(
  progress: Progress,
  { lastIndex, isNarrow }: { readonly lastIndex: LogIndex; readonly isNarrow: boolean },
  nowMs: Ms,
): void {
  progress.stuckSinceMs = progress.match < lastIndex ? (progress.stuckSinceMs ?? nowMs) : null;
  progress.narrowSinceMs = isNarrow ? (progress.narrowSinceMs ?? nowMs) : null;
}

type End = { readonly lastTerm: Term; readonly lastIndex: LogIndex };

/**
 * A peer's progress at the start of a term. A voter whose log matched the leader's when it voted
 * starts in `replicate` mode, so new proposals need not wait for the first reply. Its `match` is 0
 * until it acknowledges, and a rejection returns it to probing.
 */
export function firstProgress(peer: PeerId, own: End, voted: End | undefined, nowMs: Ms): Progress {
  const progress = createProgress(peer, own.lastIndex, nowMs);
  const same = voted?.lastTerm === own.lastTerm && voted.lastIndex === own.lastIndex;
  return same ? { ...progress, mode: 'replicate' } : progress;
}

export function noteSent(progress: Progress, end: LogIndex, bytes: number, nowMs: Ms): void {
  progress.inflight.push({ end, bytes, sentMs: nowMs });
  progress.inflightBytes += bytes;
  progress.next = end + 1;
  progress.sentMs = nowMs;
}

export function hasWindowSpace(progress: Progress): boolean {
  return progress.inflight.length < inflightMax && progress.inflightBytes < inflightBytesMax;
}

/** Records that the peer holds everything up to `match`. Returns true if `match` advanced. */
export function noteMatch(progress: Progress, match: LogIndex): boolean {
  while (progress.inflight[0] && progress.inflight[0].end <= match)
    progress.inflightBytes -= progress.inflight.shift()?.bytes ?? 0;
  if (match <= progress.match) return false;
  progress.match = match;
  progress.stuckSinceMs = null;
  progress.next = Math.max(progress.next, match + 1);
  return true;
}

/**
 * Lowers `match` when a probe is rejected at an index that the peer had confirmed. This happens if
 * the peer, as a candidate in this same term, replaced those entries with another node's better
 * log.
 */
export function takeBack(
  progress: Progress,
  reply: { refused: LogIndex; match: LogIndex },
): boolean {
  if (progress.mode !== 'probe' || reply.refused !== progress.next - 1) return false;
  progress.match = Math.min(progress.match, reply.match);
  return true;
}

/** Starts over from what is known to match. */
export function toProbe(progress: Progress, next: LogIndex): void {
  progress.mode = 'probe';
  progress.next = Math.max(next, progress.match + 1);
  progress.inflight = [];
  progress.inflightBytes = 0;
  progress.waitingSinceMs = null;
}
