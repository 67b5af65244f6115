/** The running agent's interface for backups and disaster recovery. */
import type { Answer } from '#base/wire/answers/answer.ts';

export type RecoveryPlan = Answer<'RecoveryPlan'>;

export type ForcedEpoch = Answer<'ForcedEpoch'>;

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
