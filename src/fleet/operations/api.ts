/** The maintenance operations on a running cluster, and the checks that come before them. */

import type { Ms, PeerId } from '#base/brand.ts';
import type { Answer } from '#base/wire/answers/answer.ts';
import type { Role } from '#base/wire/cluster/member.ts';
import type { DaemonType } from '#base/wire/enums.ts';
import type { LeaderReport, WhyNot } from '#cluster/consensus/explain-election.ts';
import type { Updates } from './update/api.ts';

export type { LeaderReport, WhyNot } from '#cluster/consensus/explain-election.ts';

export type TermReport = Answer<'TermReport'>;
export type Candidate = Answer<'Candidate'>;
export type SwitchoverAnswer = Answer<'Transfer'>;
export type SafeToStop = Answer<'SafeToStop'>;
export type Reason = SafeToStop['reasons'][number];
export type DrainState = Answer<'Drain'>;
export type PauseState = Answer<'Pause'>;
export type NetworkKeysState = Answer<'NetworkKeys'>;
export type NetworkKeyFollower = NetworkKeysState['members'][number];

export interface By {
  readonly owner: string;
  readonly reason: string;
}

export interface NetworkKeyOperations {
  /** Answers from the local catalog and from gossip. */
  show(): Promise<NetworkKeysState>;
  /** Adds a new random key, from which ipfs-cluster's next secret derives. */
  rotate(owner: string): Promise<NetworkKeysState>;
  /** Makes all members dial with the added key. */
  switchOver(how: { owner: string; force: boolean }): Promise<NetworkKeysState>;
  /** Drops every key but the one that is sent. */
  retire(how: { owner: string; force: boolean }): Promise<NetworkKeysState>;
}

export interface Removing {
  readonly owner: string;
  readonly force: boolean;
  /** Postpones the rotation of the network key. */
  readonly keepKey?: boolean | undefined;
}

export interface KeyRotationOperations {
  /** Comes before a removal: whether that is to leave the key as it is. Takes a name or peer id. */
  keep(member: string, isWanted: boolean): Promise<void>;
  /** What the leader will do about that removal. */
  outlook(
    removal: { readonly peerId: PeerId; readonly isRevoked: boolean } & Pick<Removing, 'keepKey'>,
  ): Promise<Answer<'KeyRotation'>>;
}

export interface TurnQuestion {
  /** The daemon that will be down. */
  readonly daemon: DaemonType;
  /** Whether this reason of `safe-to-stop` refuses the turn. */
  readonly waitsFor: (code: string) => boolean;
}

export interface StopOptions {
  /** `agent` if the daemons keep running. @default machine */
  readonly part?: 'machine' | 'agent';
  /** Accepts that writes fail for a lack of copies until the node is back. */
  readonly allowDowntime?: boolean | undefined;
}

export interface Operations {
  readonly networkKeys: NetworkKeyOperations;
  readonly keyRotation: KeyRotationOperations;
  readonly updates: Updates;
  /** The winners of the last elections, newest first. */
  terms(limit: number): Promise<Answer<'TermList'>['terms']>;
  switchover(how: { to: string | null; dryRun: boolean }): Promise<SwitchoverAnswer>;
  /** null: this node. */
  drain(name: string | null, by: By): Promise<DrainState>;
  undrain(name: string | null): Promise<DrainState>;
  drainState(name: string | null): Promise<DrainState>;
  /** Returns the member's peer id, because its name may soon belong to another key. */
  forget(name: string, how: Removing): Promise<{ peerId: PeerId }>;
  /** This node stops being a member; the process ends soon after. */
  leave(how: Removing): Promise<void>;
  pause(by: By, forMs: Ms | null): Promise<PauseState>;
  resume(): Promise<void>;
  paused(): Promise<PauseState | null>;
  /** With `reserveMs`, also takes the stop reservation for that long if stopping is safe. */
  safeToStop(reserveMs: Ms | null, options?: StopOptions): Promise<SafeToStop>;
  /** Throws `needs-confirmation` if the cluster would miss what the member loses with this role. */
  checkRoleChange(name: string, role: Role): Promise<void>;
  /**
   * Does work that stops no agent under the stop reservation, however long it takes. Returns why
   * the reservation was refused, or null once the work is done.
   */
  inTurn(question: TurnQuestion, work: () => Promise<void>): Promise<string | null>;
  /** Releases the stop reservation. */
  stay(): Promise<void>;
  whyLeader(): Promise<LeaderReport>;
  whyNot(name: string): Promise<WhyNot>;
  whyElection(term: number): Promise<TermReport>;
}
