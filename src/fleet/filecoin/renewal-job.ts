/** What the two halves of a renewal share: getting a snapshot, and switching to it. */
import type { Daemon, Renewal } from '../../daemons/api.ts';
import type { Restarts } from '../restarts.ts';
import type { ChainWatch } from './chain-watch.ts';
import type { ChainMembers } from './members.ts';

export interface RenewalDeps {
  readonly daemon: Daemon;
  readonly watch: Pick<ChainWatch, 'report' | 'genesis'>;
  readonly members: ChainMembers;
  readonly restarts: Pick<Restarts, 'inTurn'>;
  /** The disk space that stays free. */
  readonly reserveBytes: number;
  /** Aborts when the agent stops. The next agent goes on from the note in the repository. */
  readonly signal: AbortSignal;
}

export interface RenewalJob extends RenewalDeps {
  readonly repo: string;
  /** Shows the progress. */
  show(step: Renewal['step'], more?: Partial<Renewal>): void;
  /** Throws if the agent stops, or an operator has stopped Lotus. */
  checkWanted(): void;
  deleteDownload(): Promise<void>;
}
