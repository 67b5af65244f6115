/**
 * The events that the consensus core reports: state changes, acting, corruption and ballots. They
 * are plain data. The caller renders, counts and stores them, and the core does not depend on that.
 */
import type { EpochId, LogIndex, Ms, PeerId, Term } from '#base/brand.ts';
import type { Configuration } from '#base/wire/cluster/configuration.ts';

export type NodeState = 'leader' | 'candidate' | 'follower' | 'learner';

export type ConsensusEvent =
  | {
      readonly type: 'state-changed';
      readonly state: NodeState;
      readonly term: Term;
      readonly leader: PeerId | null;
      readonly reason: string;
    }
  | {
      readonly type: 'acting-changed';
      readonly acting: boolean;
      /** When acting began; or an instant by which it had ended, however late that was noticed. */
      readonly atMs: Ms;
      readonly term: Term;
      readonly reason: string;
    }
  | {
      readonly type: 'configuration-changed';
      readonly configuration: Configuration;
      readonly index: LogIndex;
    }
  | {
      readonly type: 'refused-message';
      readonly from: PeerId;
      readonly code: string;
      readonly detail: string;
    }
  /** A peer lacks a committed entry that it had acknowledged as durable. */
  | { readonly type: 'log-went-backwards'; readonly peer: PeerId; readonly lost: LogIndex }
  | { readonly type: 'corruption'; readonly detail: string }
  | {
      readonly type: 'takeover';
      readonly from: PeerId;
      readonly to: PeerId;
      readonly result: string;
    }
  /** This leader transfers leadership because it is unfit. */
  | {
      readonly type: 'resigned';
      readonly term: Term;
      readonly to: PeerId | null;
      readonly reason: string;
    }
  /** This node leads although it is unfit, as no better node is available; null ends that state. */
  | { readonly type: 'degraded'; readonly term: Term; readonly reason: string | null }
  /** A replica reports that this node is not, or no longer, a member. */
  | { readonly type: 'not-a-member'; readonly from: PeerId }
  | { readonly type: 'ballot'; readonly ballot: Ballot };

/** One election as one node saw it, with every input. `why` recomputes the outcome from it. */
export interface Ballot {
  readonly term: Term;
  readonly epoch: EpochId;
  readonly candidate: PeerId;
  readonly kind: 'pre-vote' | 'vote';
  readonly won: boolean;
  readonly startedMs: Ms;
  readonly endedMs: Ms;
  readonly candidateRank: number;
  /** The candidate's own health, null while nothing measures it. */
  readonly health: number | null;
  /** Voters whose link to the candidate was known to be closed. */
  readonly linksClosed: readonly PeerId[];
  readonly lastTerm: Term;
  readonly lastIndex: LogIndex;
  readonly voters: readonly PeerId[];
  readonly outgoing: readonly PeerId[] | null;
  readonly answers: readonly {
    readonly from: PeerId;
    readonly granted: boolean;
    readonly code: string;
    readonly rank: number;
    readonly lastTerm: Term;
    readonly lastIndex: LogIndex;
    /** Why the voter cannot or should not lead, as it reports; null if it can. */
    readonly cannotLead: string | null;
  }[];
  /** The previous leader requested this election. */
  readonly transfer: boolean;
  /** The candidate had a majority, but its own promise or another local reason held it back. */
  readonly heldBack: boolean;
  /** What the candidate knew of the voters. */
  readonly standings: readonly {
    readonly peer: PeerId;
    readonly rank: number;
    readonly leads: boolean;
  }[];
  readonly vetoes: readonly {
    readonly from: PeerId;
    readonly atMs: Ms;
    readonly followed: boolean;
  }[];
  /** The timeouts that applied to vetoes. */
  readonly patience: {
    readonly firstVetoMs: Ms | null;
    readonly patienceMs: Ms;
    readonly voidAfterMs: Ms;
  };
}
