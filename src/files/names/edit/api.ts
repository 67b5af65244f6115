/**
 * The interface of the step machine that edits names. Every node runs one, in two roles. As the
 * *forwarder* it takes its clients' edits and finds them an editor. As the *editor* of a name it
 * applies the waiting edits together, has the holders store the new state, and commits one entry.
 *
 * Terms used in this folder:
 * - A *state* is the root CID that a batch of edits produces.
 * - A *lease* keeps a holder's copy of a state or upload from deletion while it has no pin.
 * - A *ticket* is the id of one forwarded request. To *settle* it is to cancel, through the log,
 *   those of its edits that have not committed.
 * - The *fence* is the log index below which the catalog refuses leases, or tickets.
 * - A *taker* is a node that accepts new copies.
 * - A *stand-in* is an extra holder that the leader assigns when too few store a state.
 * - A *hole* is a file or folder of which no running node has a complete copy.
 * - A *turn* is a moment without edits of a name, in which another change of it can commit.
 */
import type { CidText, LogIndex, Ms, PeerId } from '#base/brand.ts';
import type { Command, CommandResult } from '#base/wire/cluster/command.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import type { CopyStatus, TakersAnswer } from '#base/wire/cluster/node-message.ts';
import type { Edit, EditOutcome, EditRefusal } from '#base/wire/files/edit-message.ts';
import type {
  AttributedEdit,
  EndUpload,
  Prepare,
  StandInsAnswer,
  StandInsWanted,
  Take,
  Taken,
  TurnGranted,
  TurnWanted,
} from '#base/wire/files/edit-protocol.ts';
import type { Copies } from '#cluster/catalog/pins/pin-request.ts';
import type { Machine } from '#replication/machine/api.ts';
import type { CatalogCalls, Query } from '#replication/machine/catalog-calls.ts';
import type { Procedure, Runtime } from '#replication/machine/runtime.ts';
import type { Quota } from './rules.ts';

/** Caps each wait for the log, so that an edit with a long timeout fails early without a quorum. */
export const logMsMax: Ms = 10_000;
/** An entry gets this long to commit, even if its edits have less time left. */
export const commitMsMin: Ms = 2000;

export interface AppliedTree {
  /** null if no edit has changed anything. */
  readonly root: CidText | null;
  /** The folder blocks that are new. */
  readonly blocks: Edit['blocks'];
  /** Whether something was replaced or removed. */
  readonly hasLoss: boolean;
  /** For each edit its refusal, or null. */
  readonly refusals: readonly (EditRefusal | null)[];
}

/** The nodes that are asked to store a DAG. */
export interface Holders {
  /** The number of copies that must be stored before the entry. */
  readonly needed: number;
  /** The nodes that are to hold the name. */
  readonly chosen: readonly PeerId[];
  /** Holders that may stop at any moment. They get each state, but their copies do not count. */
  readonly uncounted?: readonly PeerId[];
  /** Asks the leader to replace these holders. Returns all on which the edit may then rely. */
  readonly standIns?: (lacking: readonly PeerId[]) => Procedure<readonly PeerId[]>;
  /** The nodes to try if holders fail. Set only by `chooseHolders`. */
  readonly spares?: readonly PeerId[];
}

interface Timed {
  readonly timeoutMs: Ms;
}

/** A call `to` this node itself skips the mesh. */
export interface EditCalls extends CatalogCalls {
  /** Returns once the local catalog has applied every entry committed before the call. */
  'catalog.catchUp'(args: Timed): unknown;
  /** Fails with `outcome-unknown` or `session-expired` if the entry may be committed. */
  propose(args: Timed & { command: Command }): CommandResult;
  /**
   * Applies each edit entirely or not at all, in order. A null base is a new name. Fails with
   * `too-large` if the edits together exceed the quota.
   */
  'tree.apply'(args: {
    name: string;
    base: CidText | null;
    edits: readonly Pick<Edit, 'changes' | 'blocks'>[];
    quota: Quota | null;
  }): AppliedTree;
  /** The parts of a pinned state that no running node can give, as far as they are found. */
  'tree.holes'(args: Timed & { cid: CidText }): readonly CidText[];
  /** The nodes that take new copies. There are none during a pause, or without a leader. */
  takers(args: null): TakersAnswer;
  standIns(args: Timed & { to: PeerId; request: StandInsWanted }): StandInsAnswer;
  take(args: Timed & { to: PeerId; request: Take }): Taken;
  prepare(args: Timed & { to: PeerId; request: Prepare }): CopyStatus;
  endUpload(args: { to: PeerId; request: EndUpload }): unknown;
  /** Never goes to this node itself. */
  turn(args: Timed & { to: PeerId; request: TurnWanted }): TurnGranted;
}

export interface EditUpload {
  readonly id: string;
  readonly name: string;
  readonly cid: CidText;
  /** The timeout. It restarts as long as a holder's copy makes progress. */
  readonly withinMs: Ms;
  /** This node keeps it on a lease, although it may be no holder. */
  readonly isLeasedHere?: boolean;
  /** The upload's blocks that no node has yet. */
  readonly blocks?: Edit['blocks'];
}

/** A turn for a change that this node makes. */
export interface OwnTurn {
  readonly name: string;
  /** Unique within this process. */
  readonly id: string;
}

export interface EditServices {
  /**
   * Makes a client's edit, and waits until this node has applied it. A refused edit never takes
   * effect, unless the code is `outcome-unknown`.
   */
  edit(args: { name: string; edit: AttributedEdit; withinMs: Ms }): EditOutcome;
  /** Applies the edits that another node has forwarded. */
  take(args: Take): Taken;
  /** Has `min` of the name's holders store content that an edit will link, until `upload-ended`. */
  spread(args: EditUpload): null;
  /** Asks the name's editor for a turn, until `turn-ended`. It also returns if none is granted. */
  takeTurn(args: OwnTurn): null;
  /** Begins or ends the turn of another node. */
  serveTurn(args: TurnWanted): TurnGranted;
}

export type EditEvent =
  | { readonly type: 'upload-ended'; readonly id: string }
  | ({ readonly type: 'turn-ended' } & OwnTurn);

/** What the machine reads from its node. The functions do no I/O and change nothing. */
export interface EditView {
  readonly self: PeerId;
  /** Identifies this process among the node's starts. */
  readonly incarnation: number;
  readonly appliedIndex: () => LogIndex;
  readonly leader: () => PeerId | null;
  readonly members: () => readonly Pick<Certificate, 'peerId' | 'name' | 'role'>[];
  /** False if the member is suspected or has failed. It may answer all the same. */
  readonly isReachable: (peer: PeerId) => boolean;
  /** Whether blocks to this member wait for the send limit. @default false */
  readonly isSendLimited?: (peer: PeerId) => boolean;
  /** Whether the log records that every member has the feature. */
  readonly isDraining: (peer: PeerId) => boolean;
  readonly copiesDefault: () => Copies;
  readonly isSearchEnabled: () => boolean;
  readonly wallMs: () => Ms;
}

export interface EditContext extends EditView {
  readonly runtime: Runtime<EditCalls>;
  readonly query: Query;
}

/** A name whose writes get too few copies, and what they are refused with. */
export interface Shortage {
  readonly name: string;
  readonly refusal: EditRefusal;
}

export interface EditMachine extends Machine<EditCalls, EditServices, EditEvent> {
  shortages(): Shortage[];
}
