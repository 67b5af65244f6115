/** The running agent's interface for backups and disaster recovery. */
import type { EpochId, LogIndex, PeerId } from '../../base/brand.ts';

/** What is known before a new epoch is forced, and what may be lost by it. */
export interface RecoveryPlan {
  readonly name: string;
  readonly epoch: number;
  readonly epochId: EpochId;
  /** The new epoch continues after this entry. Entries that only other nodes have are lost. */
  readonly lastIndex: LogIndex;
  readonly commitIndex: LogIndex;
  readonly voters: readonly {
    readonly name: string;
    readonly peerId: PeerId;
    readonly answers: boolean;
    /** Why it can't vote, even if it answers; null if it can. */
    readonly error: string | null;
  }[];
  /** A majority of the old voters answers and can vote, so no recovery is needed. */
  readonly quorum: boolean;
  /** Members that don't answer. */
  readonly lostMembers: readonly string[];
  /** Pins that are allocated only to lost members: their number, and the first few. */
  readonly pinsOnlyOnLost: { readonly count: number; readonly first: readonly string[] };
  readonly warnings: readonly string[];
}

export interface ForcedEpoch {
  readonly epoch: number;
  readonly epochId: EpochId;
  readonly parentEpochId: EpochId;
}

export interface Recovery {
  /**
   * Streams a backup of the cluster as this node has it. `withBlocks` adds the pins' blocks, as far
   * as the members have them.
   */
  backup(withBlocks: boolean): Promise<AsyncIterable<Uint8Array>>;
  /** Contacts every old voter again. */
  plan(): Promise<RecoveryPlan>;
  /**
   * Stops the agent and restarts it in a new epoch. Refused while a majority of the old voters can
   * decide, if this node can't vote, or if `oldEpoch` is not the current epoch number.
   */
  forceNewEpoch(oldEpoch: number): Promise<ForcedEpoch>;
}
