/**
 * The state that a node holds only while it leads. It is discarded as a whole on step-down, so that
 * nothing leaks from one term into another.
 */
import type { LogIndex, Ms, PeerId } from '#base/brand.ts';
import type { Now } from '#base/clock.ts';
import type { Configuration, ConfigurationChange } from './api.ts';
import type { Progress } from './progress.ts';

/** Heartbeat rounds whose send times are remembered; older acknowledgements renew nothing. */
const roundsMax = 256;

/** Send times of the last heartbeat rounds, by round number. */
export class Rounds {
  #sent: (Now & { round: number })[] = [];

  note(round: number, now: Now): void {
    this.#sent[round % roundsMax] = { round, monoMs: now.monoMs, skippedMs: now.skippedMs };
  }

  sentAt(round: number): Now | null {
    const sent = this.#sent[round % roundsMax];
    return sent && sent.round === round ? sent : null;
  }
}

export interface Transfer {
  readonly to: PeerId;
  readonly startedMs: Ms;
  readonly reason: 'asked' | 'takeover' | 'drain' | 'resign';
  /** When the transfer is aborted. */
  untilMs: Ms;
  /** The index that the target must hold before the leader stops accepting proposals. */
  readonly end: LogIndex;
  /** The target has collected its advance votes. */
  prepared: boolean;
  /** New proposals wait for the next leader. */
  closed: boolean;
  /** When TimeoutNow was sent; null while the target is catching up. */
  sentMs: Ms | null;
  /** The proposals that requested the transfer. */
  readonly waiting: Origin[];
}

/** Identifies a pending proposal on this node or on a peer. */
export interface Origin {
  /** null: this node. */
  readonly from: PeerId | null;
  readonly id: number;
}

/** A queued configuration change. */
export interface QueuedChange {
  readonly origin: Origin;
  readonly change: ConfigurationChange;
  readonly queuedMs: Ms;
}

export interface WaitingRead {
  readonly origin: Origin;
  /** Round that must be acknowledged; null: not started. */
  round: number | null;
  index: LogIndex;
}

export interface LeaderState {
  readonly sinceMs: Ms;
  /** The empty entry of this term. */
  readonly termStart: LogIndex;
  readonly progress: Map<PeerId, Progress>;
  readonly rounds: Rounds;
  round: number;
  heartbeatDueMs: Ms;
  /** When the last periodic round was sent, as opposed to a round for reads. */
  regularMs: Ms;
  /** For how many periodic rounds the cluster has rested. See heartbeat-turns.ts. */
  calmRounds: number;
  /** Peers that get appends: voters and a few standbys. */
  direct: readonly PeerId[];
  committedOwn: boolean;
  leaseDropped: boolean;
  actAfterMs: Ms;
  /** Entries, the commit index or a send window changed since the last flush. */
  dirty: boolean;
  /** The deadline for sending delayed appends and commit indexes. */
  flushAtMs: Ms;
  readonly waiting: Map<LogIndex, readonly Origin[]>;
  /** Forwarded proposals that wait, so that a repeated one is not appended again. */
  readonly remote: Map<PeerId, Set<number>>;
  uncommittedBytes: number;
  /** The newest entry whose commit a follower may be waiting for. */
  awaitedIndex: LogIndex;
  /** Since when entries have waited without any commit. */
  uncommittedSinceMs: Ms;
  appendedMs: Ms;
  reads: WaitingRead[];
  transfer: Transfer | null;
  /** Targets of failed transfers, and until when other targets are preferred. */
  readonly failedHeirs: Map<PeerId, Ms>;
  readonly changes: QueuedChange[];
  /** The proposal that waits for the joint change in progress. */
  changeOrigin: Origin | null;
  /** Commit index at past heartbeats, newest last. */
  commits: { atMs: Ms; index: LogIndex }[];
  /** This term began by a take-over by rank. */
  readonly byTakeover: boolean;
  /** Since when this leader has been unfit; null if it is fit. */
  unfitSinceMs: Ms | null;
  cooldownMs: Ms;
  /** What the direct set was computed from. */
  configuration: Configuration;
}

/**
 * When the next periodic round and its checks are due. Rounds for reads replace one heartbeat, but
 * never two, because reads may arrive continuously.
 */
export function regularDueMs(lead: LeaderState, heartbeatMs: Ms): Ms {
  return Math.min(lead.heartbeatDueMs, lead.regularMs + 2 * heartbeatMs);
}
