/** The maintenance operations on a running cluster, and the checks that come before them. */

import type { Ms, PeerId } from '../base/brand.ts';
import type { ElectionReport, LeaderReport, WhyNot } from '../consensus/explain-election.ts';
import type { MemberState } from '../health/rules/watched-member.ts';
import type { LeaderAnswer } from '../node/replica/leadership.ts';
import type { Role } from '../wire/member.ts';
import type { Updates } from './update/api.ts';

export type { ElectionReport, LeaderReport, WhyNot } from '../consensus/explain-election.ts';

/** What is known of the election of one term, across the cluster. */
export interface TermReport {
  readonly term: number;
  /** The winner's ballot, from the log; null: nobody won, or it is not here (yet). */
  readonly election: ElectionReport | null;
  /** The candidates' other ballots of that term: failed votes and pre-votes. */
  readonly attempts: readonly ElectionReport[];
  /** Members that did not answer. Their ballots are missing from this report. */
  readonly unheard: readonly PeerId[];
}

/** A member that may lead, with its own current answer on whether it can. */
export interface Candidate {
  readonly name: string;
  readonly peerId: PeerId;
  readonly role: Role;
  readonly rank: number;
  readonly electable: boolean;
  /** Machine-readable: why it can't lead now; null when it can. */
  readonly reason: string | null;
  readonly detail: string | null;
}

export interface SwitchoverAnswer extends LeaderAnswer {
  readonly moved: boolean;
  readonly from: string;
  /** The new leader or, with `dryRun`, the intended one; null if there is none. */
  readonly to: string | null;
  /** Why it did not happen, or null. */
  readonly refused: string | null;
  readonly candidates: readonly Candidate[];
}

export interface Reason {
  readonly code: string;
  readonly detail: string;
}

export interface SafeToStop {
  readonly safe: boolean;
  /** After a request for the stop reservation: whether this node has it. A non-voter needs none. */
  readonly reserved?: boolean;
  readonly reasons: readonly Reason[];
  /** Pins that are below their minimum during the stop, since their rules allow no other node. */
  readonly pinsBound?: number;
}

export interface DrainState {
  readonly name: string;
  readonly peerId: PeerId;
  readonly draining: boolean;
  readonly owner: string | null;
  readonly reason: string | null;
  readonly since: string | null;
  /** The node may go: it does not lead, and no pin depends on its copies. */
  readonly drained: boolean;
  readonly leads: boolean;
  /** null if no leader acts, or the leader has no full report from the node yet. */
  readonly pinsAtRisk: number | null;
  /** Its pins whose rules match too few other nodes. Absent if there are none. */
  readonly pinsBound?: number;
  /** null: no leader acts. */
  readonly allocated: number | null;
}

export interface PauseState {
  readonly by: string;
  readonly reason: string;
  readonly since: string;
  readonly until: string | null;
}

export interface By {
  readonly owner: string;
  readonly reason: string;
}

export interface NetworkKeyFollower {
  readonly name: string;
  readonly peerId: PeerId;
  readonly state: MemberState;
  /** Whether it accepts the added key or, if none was added, accepts and sends the current one. */
  readonly follows: boolean;
  /** Why it does not; null when it does. */
  readonly detail: string | null;
  /** The fingerprints that it last reported; null if it has not reported. */
  readonly accepts: readonly string[] | null;
  readonly sends: string | null;
  /** The configured file that its first key came from. */
  readonly file: string | null;
}

/** The fingerprints of the network keys, and each member's progress. Never the keys themselves. */
export interface NetworkKeysState {
  readonly keys: readonly {
    readonly fingerprint: string;
    /** `added`: accepted, to be sent once everybody accepts it; `accepted`: was sent before. */
    readonly state: 'added' | 'sending' | 'accepted';
    readonly since: string | null;
    readonly by: string | null;
  }[];
  readonly sending: string;
  /** The key that was added and is not sent yet. */
  readonly next: string | null;
  readonly members: readonly NetworkKeyFollower[];
}

export interface NetworkKeyOperations {
  /** Answers from the local catalog and from gossip. */
  show(): Promise<NetworkKeysState>;
  /** Adds a new random key. */
  rotate(owner: string): Promise<NetworkKeysState>;
  /** Everybody dials with the added key from here on. */
  switchOver(how: { owner: string; force: boolean }): Promise<NetworkKeysState>;
  /** Drops every key but the one that is sent. */
  retire(how: { owner: string; force: boolean }): Promise<NetworkKeysState>;
}

export interface Operations {
  readonly networkKeys: NetworkKeyOperations;
  readonly updates: Updates;
  switchover(how: { to: string | null; dryRun: boolean }): Promise<SwitchoverAnswer>;
  /** null: this node. */
  drain(name: string | null, by: By): Promise<DrainState>;
  undrain(name: string | null): Promise<DrainState>;
  drainState(name: string | null): Promise<DrainState>;
  /** Returns the member's peer id, because its name may soon belong to another key. */
  forget(name: string, how: { owner: string; force: boolean }): Promise<{ peerId: PeerId }>;
  /** This node stops being a member; the process ends soon after. */
  leave(how: { owner: string; force: boolean }): Promise<void>;
  pause(by: By, forMs: Ms | null): Promise<PauseState>;
  resume(): Promise<void>;
  paused(): Promise<PauseState | null>;
  /** With `reserveMs`, also takes the stop reservation for that long if stopping is safe. */
  safeToStop(reserveMs: Ms | null): Promise<SafeToStop>;
  /** Releases the stop reservation. */
  stay(): Promise<void>;
  whyLeader(): Promise<LeaderReport>;
  whyNot(name: string): Promise<WhyNot>;
  whyElection(term: number): Promise<TermReport>;
}
