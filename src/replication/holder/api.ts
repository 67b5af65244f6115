/** The interface of the holder: the step machine that keeps a node's store as the catalog wants. */
import { z } from 'zod';
import type { CidText, EpochId, LogIndex, Ms, PeerId } from '#base/brand.ts';
import type { Prng } from '#base/prng.ts';
import type { CommandOf } from '#base/wire/cluster/command.ts';
import type {
  CopySize,
  CopyStatus,
  Order,
  OrderResult,
  Report,
  ReportAnswer,
} from '#base/wire/cluster/node-message.ts';
import type { EndUpload, Prepare } from '#base/wire/files/edit-protocol.ts';
import type { UpkeepAnswers } from '#base/wire/replication/upkeep-message.ts';
import type { Machine } from '../machine/api.ts';
import type { Applied, CatalogCalls, Query } from '../machine/catalog-calls.ts';
import type { Limits } from '../machine/limits.ts';
import type { Runtime } from '../machine/runtime.ts';

/** The position of the scrub, which survives a restart. */
export const scrubStateSchema = z.object({
  after: z.string().nullable(),
  checked: z.int().min(0),
  damaged: z.int().min(0),
  urgent: z.boolean(),
  /** Damage was found after this urgent pass had begun, so a sample follows it. */
  again: z.boolean().optional(),
  /** The wall time of a finding that has doubted only its own copies. */
  foundAtMs: z.number().optional(),
  /** Wall times: when this pass began, and when the one before it ended. */
  begunAtMs: z.number(),
  finishedAtMs: z.number().nullable(),
});
export type ScrubState = z.infer<typeof scrubStateSchema>;

type Cids = { readonly cids: readonly CidText[] };

export type Collected = Pick<UpkeepAnswers['collect'], 'blocks' | 'bytes'>;

interface LeaseTerms {
  readonly name: string;
  readonly index: LogIndex;
}

/** Tells the store one pass of the scrub from the next. */
export interface PassName {
  readonly id: string;
  readonly isUrgent: boolean;
}

/** The `store.` calls are those of the content engine (content/api.ts). */
export interface HolderCalls extends CatalogCalls {
  /** Ends when the local catalog has all that was committed before. Fails without a leader. */
  'catalog.catchUp'(args: null): unknown;
  'store.pins'(args: { after: CidText | null; limit: number }): readonly CopyStatus[];
  'store.pinsOf'(args: Cids): readonly CopyStatus[];
  /** Completes the copies of those that were sent ahead as small files. Returns those `asked`. */
  'store.pinPushed'(args: Cids & { asked: readonly CidText[] }): readonly CopyStatus[];
  /** Returns the CIDs that the store refuses. */
  'store.pin'(args: Cids): readonly { cid: CidText; error: string }[];
  'store.prepare'(
    args: Pick<Prepare, 'cid' | 'blocks' | 'more' | 'holes'> & { lease: LeaseTerms },
  ): CopyStatus;
  'store.leases'(args: {
    epoch: EpochId;
  }): readonly (LeaseTerms & { cid: CidText; isOfEpoch: boolean })[];
  'store.endLeases'(args: Cids): unknown;
  /** Fails with `conflict` if an add has stored the copy and has not announced it yet. */
  'store.unpin'(args: { cid: CidText }): unknown;
  /** With a `pass`, the store skips the blocks that it has read in that pass. */
  'store.verify'(args: { cid: CidText; pass?: PassName }): {
    blocks: number;
  };
  /** After an urgent pass has begun, no new copy relies on an earlier hash. */
  'store.beginPass'(args: PassName): unknown;
  /** Fails with `conflict` if the store can't descend in this copy yet. */
  'store.challenge'(args: { cid: CidText; pick: number; nonce: string }): string;
  'store.prove'(args: { cid: CidText; blockIndex: number; nonce: string }): string;
  'store.sizes'(args: Cids): readonly (CopySize | null)[];
  'store.usage'(args: null): Report['usage'];
  'store.looseRoots'(args: { after: number }): Cids & { readonly next: number | null };
  'store.abandoned'(args: Cids): readonly CidText[];
  'store.collect'(args: { spared: readonly CidText[] }): Collected;
  'scrub.save'(args: ScrubState): unknown;
  propose(command: CommandOf<'edit.fence'>): unknown;
  /** Sends to the leader, which may be this node. */
  report(args: { leader: PeerId; report: Report }): ReportAnswer;
}

export interface HolderServices {
  /** Re-hashes a copy for an operator. The state of a name stays until that has ended. */
  verify(args: { cid: CidText }): { blocks: number };
  /** Executes an order that has passed the fence. */
  order(args: Order['order']): OrderResult;
  /** Stores a name's new state or an upload on a lease. */
  prepare(args: Prepare): CopyStatus;
  endUpload(args: EndUpload): null;
  /** Drops the copies of removed pins, and collects all garbage now. */
  collect(args: null): Collected;
  /** With `begins`, the scrub first starts over and does not wait for its schedule. */
  scrub(args: { begins: boolean }): UpkeepAnswers['scrub'];
}

/** How the proposal of an add's pins ended. A refusal without an entry has index 0. */
export type AddEnd =
  | { readonly type: 'committed' | 'refused'; readonly index: LogIndex }
  | { readonly type: 'unknown' };

export type AddEvent =
  /** An add has stored these roots, and is about to propose their pins. */
  | { readonly type: 'add-stored'; readonly roots: readonly { cid: CidText; isNew: boolean }[] }
  | { readonly type: 'add-ended'; readonly cids: readonly CidText[]; readonly end: AddEnd };

export type HolderEvent =
  | AddEvent
  | Applied
  /** `waitMs` delays the first report. */
  | { readonly type: 'leader-changed'; readonly waitMs?: Ms }
  | { readonly type: 'copy-changed'; readonly status: CopyStatus }
  /** A read has found a corrupt or missing block. */
  | { readonly type: 'damage' }
  /** A re-hash has read more blocks. One of a large copy takes hours. */
  | { readonly type: 'rehash-advanced' }
  /** The store was opened again. It may have lost calls, or everything. */
  | { readonly type: 'store-restarted' }
  /** Blocks that a member sent during an add were given up, because no pin came for them. */
  | { readonly type: 'blocks-abandoned' }
  /** The daemon that keeps the blocks has come or gone. */
  | { readonly type: 'store-link'; readonly isUp: boolean };

/** What the holder reads from its node. The functions do no I/O and change nothing. */
export interface HolderView {
  readonly self: PeerId;
  /** Identifies this process among the node's starts. */
  readonly incarnation: number;
  readonly epoch: () => EpochId;
  readonly appliedIndex: () => LogIndex;
  /** The leader to report to; null if there is none, or if this node has stopped taking part. */
  readonly leader: () => PeerId | null;
  /** The number of members. The more there are, the rarer the reports. */
  readonly members: () => number;
  /** Whether copies may be placed here (a leecher holds content only for itself). */
  readonly holdsContent: () => boolean;
  /** While the cluster is paused, no copy is dropped and no garbage is collected. */
  readonly paused: () => boolean;
  readonly wallMs: () => Ms;
}

export interface HolderOptions {
  readonly limits: Limits;
  readonly prng: Prng;
  readonly scrubPeriodMs: Ms;
  readonly scrubState: ScrubState | null;
}

/** What all parts of the holder share. */
export interface HolderContext extends HolderView, HolderOptions {
  readonly runtime: Runtime<HolderCalls>;
  readonly query: Query;
}

export interface HolderMachine extends Machine<HolderCalls, HolderServices, HolderEvent> {
  /** The store's last known usage. */
  usage(): Report['usage'] | null;
  scrub(): Readonly<ScrubState> & { readonly total: number };
}
