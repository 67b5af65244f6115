/** What the two halves of a renewal share: getting a snapshot, and switching to it. */
import type { Daemon, Renewal } from '#daemons/api.ts';
import type { Restarts } from '../restarts/restarts.ts';
import type { ChainWatch } from './chain-watch.ts';
import type { ChainMember, ChainMembers } from './members.ts';
import { commonGenesis } from './rules/comparison.ts';
import type { SnapshotExchange } from './snapshot-exchange.ts';

export interface RenewalDeps {
  readonly daemon: Daemon;
  readonly watch: Pick<ChainWatch, 'report' | 'genesis'>;
  readonly members: ChainMembers;
  readonly exchange: SnapshotExchange;
  readonly restarts: Pick<Restarts, 'inTurn'>;
  /** The disk space that stays free. */
  readonly reserveBytes: number;
  /** `daemons.lotus.snapshot`. */
  readonly snapshotSetting: string | undefined;
  /** Aborts when the agent stops. The next agent goes on from the notes in the repository. */
  readonly signal: AbortSignal;
}

export interface RenewalJob extends RenewalDeps {
  readonly repo: string;
  /** Shows the progress. */
  show(step: Renewal['step'], more?: Partial<Renewal>): void;
  /** Throws if the agent stops, or an operator has stopped Lotus. */
  checkWanted(): void;
}

/** A node that has never answered is taken to belong to the fleet's network. */
export const genesisOf = ({ watch, members }: RenewalDeps): string | null =>
  watch.genesis() ?? commonGenesis(members.all());

/** The other members' nodes on that network. */
export function peersOf(job: RenewalDeps): ChainMember[] {
  const genesis = genesisOf(job);
  return job.members.all().filter((member) => member.genesis === genesis);
}

export const syncedPeersOf = (job: RenewalDeps): ChainMember[] =>
  peersOf(job).filter(({ state }) => state === 'synced');

export const isDisputed = (job: RenewalDeps): boolean =>
  [job.watch.report(), ...peersOf(job)].some((chain) => chain?.state === 'disputed');

export const donorsOf = (job: RenewalDeps): string[] =>
  syncedPeersOf(job).flatMap(({ canExport, name }) => (canExport ? [name] : []));
