/**
 * The interface of a content engine. Every engine passes the same conformance suite. Content never
 * shares an event loop or a connection with consensus: the embedded engine runs in its own thread
 * with its own host, and the node gossips that host's key and addresses.
 */

import type { CidText, EpochId, LogIndex, Ms, PeerId } from '#base/brand.ts';
import type { Remote } from '#base/system/call-protocol.ts';
import type { CopySize } from '#base/wire/cluster/node-message.ts';
import type { Provider } from '#base/wire/provider.ts';
import type { LostPaths } from '#base/wire/replication/upkeep-message.ts';
import type { NetworkKeys } from '#base/wire/trust/network-key.ts';
import type { Endpoint } from '#daemons/daemon-client.ts';
import type { Attributes } from './ipld/attributes.ts';
import type { ImportProfile } from './ipld/import-profile.ts';
import type { ObjectPage, ObjectQuery } from './ipld/objects/list-objects.ts';
import type { StoredObject } from './ipld/objects/stored-object.ts';

export interface AddEntry {
  /** Relative path with `/`; no `..`. A single file has just its name. */
  readonly path: string;
  readonly content: AsyncIterable<Uint8Array> | null; // null: an empty directory, or a link
  readonly link?: EntryLink | undefined;
  /** A folder that is not empty needs an entry only for these. */
  readonly attributes?: Attributes | undefined;
}

/** A hard link repeats the file at an earlier path of the add. A symbolic link stores its text. */
export interface EntryLink {
  readonly type: 'hard' | 'symbolic';
  readonly target: string;
}

/** One CAR, or several files that are one import. `roots` replace those of the headers. */
export type CarSource =
  | AsyncIterable<Uint8Array>
  | { readonly files: AsyncIterable<AddEntry>; readonly roots?: readonly string[] | undefined };

/** The only entry of an add, whole in memory. */
export interface SmallFile {
  readonly path: string;
  readonly bytes: Uint8Array;
}

/** The content hosts that get an add's blocks as they are cut, as far as they keep up. */
export type CopyTo = readonly string[];

/** A byte range of a file. Bytes beyond the end of the file are omitted. */
export interface Span {
  readonly offset: number;
  readonly length: number;
}

/**
 * An entry of a folder, with its path from the listed folder. A file lists itself as '', and so
 * does a folder that has attributes.
 */
export interface Listing {
  readonly path: string;
  readonly type: 'file' | 'directory';
  readonly bytes: number;
  /** A file's own CID, if `cat` takes it. Reading by CID saves resolving the path again. */
  readonly cid?: CidText | undefined;
  /** Set for a symbolic link, whose bytes are its target. */
  readonly symlink?: true;
  readonly attributes?: Attributes | undefined;
}

/** A file that is small enough to be read in one piece, with the size that its listing gave. */
export interface ListedFile {
  readonly cid: CidText;
  readonly bytes: number;
}

export interface PeekedFile {
  readonly file: Listing;
  /** null if the file has more than 256 KiB. */
  readonly content: Uint8Array | null;
}

export interface FolderOrder {
  /** `usage` is the size of the files at or below an entry. */
  readonly sort: 'name' | 'size' | 'usage';
  readonly descending: boolean;
  /** Leaves out the entries whose names lack this text. Case does not matter. */
  readonly contains?: string | undefined;
  readonly offset: number;
  readonly limit: number;
}

export interface SortedPage {
  /** `bytes` is what the folder claims for the entry's DAG, or its usage. */
  readonly entries: readonly { name: string; cid: CidText; bytes: number | undefined }[];
  /** The entries on all pages. */
  readonly total: number;
  /** The usage of them all, if that is the order. */
  readonly bytes: number | null;
}

export interface ObjectPlace {
  readonly root: CidText;
  readonly key: string;
  /** Asks for the bytes too, if they are one block of up to 256 KiB. */
  readonly wantsBytes: boolean;
}

export interface FoundObject {
  readonly object: StoredObject;
  readonly bytes: Uint8Array | null;
}

export interface ReadTimeout {
  /** How long a read waits while no block arrives; a minute by default. */
  readonly timeoutMs?: Ms | undefined;
}

/** Reads a tree as an S3 bucket. Both fetch what is missing, as `cat` does. */
export interface ObjectReads {
  findObject(place: ObjectPlace, options?: ReadTimeout): Promise<FoundObject | null>;
  listObjects(root: CidText, query: ObjectQuery, options?: ReadTimeout): Promise<ObjectPage>;
}

export interface DistinctBytes {
  /** The copies that were counted. */
  readonly cids: readonly CidText[];
  readonly bytes: number;
}

export interface AddedItem {
  readonly cid: CidText;
  /** The `Qm…` spelling, if the root is a CIDv0. */
  readonly given?: string;
  /** Bytes of the file, or of all files below the directory. */
  readonly bytes: number;
  readonly blocks: number;
  readonly files: number;
}

/** What an add has stored and pinned here. */
export interface StoredItem extends AddedItem {
  /** True if the root was not pinned here before. */
  readonly isNew: boolean;
}

/** A block, and the cluster's pin that it belongs to, if that is known. */
export interface BlockPlace {
  readonly cid: CidText;
  readonly root: CidText | null;
}

/** A block that a backup asks for. */
export interface WantedBlock {
  readonly cid: CidText;
  /** The pin that it belongs to, whose holders are asked for it. */
  readonly root: CidText;
  /** The block's size at most, as far as that is known. */
  readonly bytes: number;
}

/** What the content thread asks its agent about the other members. */
export interface MemberFacts {
  /** The content hosts to which the catalog allocates this pin; none if it is no pin. */
  holdersOf(cid: CidText): Promise<readonly string[]>;
  /** Whether the failure detector takes the member with this content host to be alive. */
  isRunning(host: string): Promise<boolean>;
  /** null if this node may not look the pin up on the IPFS network. */
  fetchPermitOf(cid: CidText): Promise<FetchPermit | null>;
}

/** For an engine outside an agent. */
export const noMemberFacts: MemberFacts = {
  holdersOf: async () => [],
  isRunning: async () => false,
  fetchPermitOf: async () => null,
};

export interface SendSettings {
  /** null: no limit. */
  readonly bytesPerSecond: number | null;
  /** The content hosts in other zones. */
  readonly hosts: readonly string[];
}

export type PinState = 'queued' | 'fetching' | 'pinned' | 'failed' | 'unavailable';

export interface PinStatus {
  readonly cid: CidText;
  readonly state: PinState;
  /** Wall time of the last change of state, ms. */
  readonly sinceMs: Ms;
  readonly attempts: number;
  readonly bytesDone: number;
  readonly bytesTotal: number | null;
  readonly blocks: number;
  readonly lastError: string | null;
  /** What a running attempt does on the IPFS network, such as `searching the IPFS network`. */
  readonly source?: string | undefined;
  /** See `LeasedDag.holes`. Only `prepare` and `pinsOf` give it, and a restart forgets it. */
  readonly lacksOnlyHoles?: boolean | undefined;
}

/** Allows this node to search the IPFS network for a pin. */
export interface FetchPermit {
  /** The number of holders whose turn comes before this node's. */
  readonly holdersAhead: number;
  /** Multiaddrs from the pin's requests. */
  readonly origins: readonly string[];
}

/**
 * The terms on which a copy is kept without a tombstone to end it: replication/holder/leases.ts.
 */
export interface Lease {
  readonly name: string;
  readonly index: LogIndex;
}

export interface StoredLease extends Lease {
  readonly cid: CidText;
  /** Whether it was recorded in the epoch that was asked for. */
  readonly isOfEpoch: boolean;
}

/** A DAG to be stored on a lease, with those of its blocks that are at hand. */
export interface LeasedDag {
  readonly cid: CidText;
  readonly blocks: readonly { readonly cid: string; readonly bytes: Uint8Array }[];
  readonly lease: Lease;
  /** Further blocks follow, so nothing is fetched yet. */
  readonly more?: boolean | undefined;
  /** Parts that may be missing. The rest is stored durably, and the pin goes on seeking them. */
  readonly holes?: readonly CidText[] | undefined;
}

export interface LooseRoots {
  readonly cids: readonly CidText[];
  readonly next: number | null;
}

export interface Reclaimed {
  /** The blocks are in a user's kubo, whose collection was not run. */
  readonly leftInKubo: boolean;
  /** What kubo has deleted since `collectGarbage` began; absent if no kubo was collected. */
  readonly blocks?: number;
  readonly bytes?: number;
  /** kubo's collection gave way to writes, and did not reach its end. */
  readonly unfinished?: boolean;
}

/** Stored data that was found damaged, and is fetched or made anew. */
export interface Damage {
  readonly what: 'block' | 'host-key';
  readonly detail: string;
}

/** Conditions that the node's health and status show while they last. They are not logged. */
export type ConditionEvent =
  | { readonly type: 'content-silent'; readonly hosts: readonly string[] }
  /** The bytes a second that pass the send limit. */
  | { readonly type: 'content-sending'; readonly bytesPerSecond: number }
  | { readonly type: 'content-collecting'; readonly isCollecting: boolean }
  /** The last error of a store that fails every write; null once it no longer does. */
  | { readonly type: 'content-unwritable'; readonly error: string | null }
  /** kubo could not write a pin to its disk; null: it can again. */
  | { readonly type: 'content-kubo-pin'; readonly error: string | null }
  /** The typical time of the last second's reads from kubo. */
  | { readonly type: 'content-kubo-call'; readonly ms: number }
  /** Names a needed block that is damaged and not repaired yet; null once there is none. */
  | { readonly type: 'content-unrepaired'; readonly defect: string | null };

/** What the engine tells its node, and no operator. */
export type StoreSignal =
  | ConditionEvent
  /** Pushed blocks were given up, and may be garbage now. */
  | { readonly type: 'content-abandoned' }
  /** A verification has read more blocks. Sent at most once a second. */
  | { readonly type: 'content-rehashed' };

/** What the backend reports to the agent. */
export type BackendEvent =
  | StoreSignal
  | { readonly type: 'content-pin-lost'; readonly cid: CidText }
  | { readonly type: 'content-engine-changed'; readonly copies: number }
  | { readonly type: 'damage-repaired'; readonly what: 'block'; readonly detail: string }
  | { readonly type: 'content-failure'; readonly error: string };

/** Default number of pins in a page. */
export const pinPageMax = 1000;

export interface BlockCount {
  readonly blocks: number;
  readonly bytes: number;
}

/** One pass of the scrub over all copies. */
export interface ScrubPass {
  /** Differs from that of the pass before. */
  readonly id: string;
  /** No new pin relies on a hash from before this pass. */
  readonly isUrgent: boolean;
}

interface PlainReads extends ObjectReads {
  /** One page of a folder's own entries. It fetches as `block` does. Throws `too-large`. */
  sortedPage(folder: BlockPlace, order: FolderOrder, options?: ReadTimeout): Promise<SortedPage>;
  /**
   * The bytes of these copies together, each block once. It leaves out those that are not complete
   * here, or would take too long.
   */
  distinctBytes(cids: readonly CidText[]): Promise<DistinctBytes>;
}

/**
 * The operations that take and return plain data, as the content thread implements them. The
 * engine has each of them too, and forwards it unchanged.
 */
export interface PlainOperations extends PlainReads {
  /** Returns the page of pins that follows `after`, in CID order. A short page is the last. */
  pins(after?: CidText | null, limit?: number): PinStatus[];
  /** Returns the status of those CIDs that are pinned or requested here, in no fixed order. */
  pinsOf(cids: readonly CidText[]): PinStatus[];
  /**
   * Makes complete pins of those CIDs that were sent ahead as small files, and skips the others.
   * Then returns `pinsOf(asked)`.
   */
  pinPushed(cids: readonly CidText[], asked: readonly CidText[]): Promise<PinStatus[]>;
  /**
   * Stores the blocks, which also mends damaged ones, records the lease and pins the root. The copy
   * is `pinned` at once if no other block is missing, and is fetched otherwise. Must not be called
   * during an `unpin` of the same root.
   */
  prepare(dag: LeasedDag): Promise<PinStatus>;
  /** Lists the leases. Those that are recorded from now on belong to this epoch. */
  leases(epoch: EpochId): StoredLease[];
  /** Forgets these leases, and leaves their copies. `unpin` forgets a lease too. */
  endLeases(cids: readonly CidText[]): void;
  /** Forgets the leases that `add` and `addCar` have recorded for these roots. */
  endLeasesOfAdds(cids: readonly CidText[]): void;
  /**
   * Returns those CIDs whose root block is stored here although no local pin needs it. The next
   * garbage collection would delete them.
   */
  abandoned(cids: readonly CidText[]): CidText[];
  /**
   * Pages through the stored blocks that no local pin needs, as CIDs of every codec. Start at 0;
   * `next` is null at the end, and a page may be empty before that.
   */
  looseRoots(after: number): Promise<LooseRoots>;
  /** For each complete copy its bytes, and those that no other copy here has; otherwise null. */
  sizesOf(cids: readonly CidText[]): Promise<(CopySize | null)[]>;
  /** Tries this failed copy again now, or all of them. Returns how many there were. */
  retry(cid: CidText | null): number;
  /**
   * Proof of possession: the SHA-256 of the nonce and the block that `pick` leads to, in hex.
   * Throws `not-found`.
   */
  challenge(cid: CidText, pick: number, nonce: string): Promise<string>;
  /** The same for the block at an index of `listDag`, as a leader of 0.7 asks during an upgrade. */
  prove(cid: CidText, blockIndex: number, nonce: string): Promise<string>;
  /**
   * Re-reads and hashes every block of the DAG on this node, and resolves only for a whole copy.
   * Throws `damaged` if the copy is damaged, became so during the read or is not repaired yet, and
   * `not-found` if there is no copy. It never relies on a read that began before known damage.
   * With a `pass`, it skips the blocks that this pass has read for other pins, and does not read a
   * copy with known damage.
   */
  verify(cid: CidText, pass?: ScrubPass): Promise<BlockCount>;
  /**
   * The paths below this root that need a block which no provider has either. It finds only damage
   * that a read or `verify` has met.
   */
  lostPaths(cid: CidText, withinMs: Ms): Promise<LostPaths>;
  /** Has a pass take effect before its first `verify`. */
  beginPass(pass: ScrubPass): void;
  /**
   * Deletes blocks that no pin needs, except those of the `spared` DAGs. It may also leave those of
   * pins that were removed after one of them.
   */
  collectGarbage(spared?: readonly CidText[]): Promise<BlockCount>;
  /**
   * Has kubo delete what `collectGarbage` has given up. In a user's kubo that also deletes the
   * user's unpinned blocks, so it needs `inUsersKubo`.
   */
  reclaim(inUsersKubo: boolean): Promise<Reclaimed>;
  /** Counts bytes that go to this host by another way, and resolves when the send limit allows. */
  takeSendTurn(host: string, bytes: number): Promise<void>;
  /** Lets this host pull a snapshot. Returns the token for `pullSnapshot`. */
  offerSnapshot(source: SnapshotSource, host: string): string;
  /** Appends to the file for a few seconds. Returns true once it is complete. */
  pullSnapshot(pull: SnapshotPull): Promise<boolean>;
  /** `isRoomUnknown`: kubo is down or not measured yet, and `bytesFree` is 0 for that reason. */
  usage(): { bytesStored: number; bytesFree: number; blocks: number; isRoomUnknown?: boolean };
}

/** An export of that Lotus, or a file. */
export type SnapshotSource = { readonly lotus: Endpoint } | { readonly file: string };

export interface SnapshotPull {
  readonly host: string;
  readonly token: string;
  readonly file: string;
}

interface ListOptions extends ReadTimeout {
  readonly signal?: AbortSignal | undefined;
  /** Gets the number of entries after each page. An error that it throws ends the listing. */
  readonly onGrown?: (entries: number) => void;
}

/** All reads of content. The APIs, the operations and search get them as one object. */
export interface ContentReads extends Remote<PlainReads> {
  /**
   * One verified block. With a root, it is fetched if missing, as `cat` does. Without one nothing
   * is fetched, and it is `not-found` unless the engine knows that one of our pins here needs it.
   */
  block(where: BlockPlace, options?: ReadTimeout): Promise<Uint8Array>;
  /**
   * A file's bytes, or a part of them; a directory is refused with `bad-request`. Fetches what is
   * missing, without keeping it; `unavailable` when no provider has it.
   */
  cat(
    cid: CidText,
    path: string,
    options?: ReadTimeout & { readonly span?: Span | undefined },
  ): AsyncIterable<Uint8Array>;
  /** Describes a file, and reads a small one, in one call. Returns null for anything else. */
  peek(cid: CidText, path: string, options?: ReadTimeout): Promise<PeekedFile | null>;
  /**
   * Yields each file whole, in order, at a fraction of the cost of a `cat` for each. A file that
   * has another size than the given one is refused with `bad-request`.
   */
  catEach(files: readonly ListedFile[], options?: ReadTimeout): AsyncIterable<Uint8Array>;
  /** The wanted blocks as a CAR without roots, in order. It leaves out those that no node has. */
  blockBatch(wanted: readonly WantedBlock[], options?: ReadTimeout): AsyncIterable<Uint8Array>;
  /** The whole DAG as a CAR stream, for another engine; fetches what is missing, as `cat` does. */
  car(cid: CidText, options?: ReadTimeout): AsyncIterable<Uint8Array>;
  /** Lists the tree below `path` in order, or throws `too-large`. Use `cat` to read the files. */
  ls(cid: CidText, path: string, options?: ListOptions): Promise<Listing[]>;
  /**
   * Streams the blocks of these pins as one CAR, including pins that are removed meanwhile. Fetches
   * missing blocks as `cat` does. The CAR lists every root, even one whose DAG is incomplete, so
   * the reader must check.
   */
  exportCar(cids: readonly CidText[], options?: ReadTimeout): AsyncIterable<Uint8Array>;
}

export interface ContentEngine extends ContentReads, Remote<PlainOperations> {
  readonly name: 'embedded' | 'kubo' | 'ipfs-cluster';
  start(): Promise<void>;
  stop(): Promise<void>;
  /** This node's content host, as other nodes dial it. */
  provider(): Provider;
  setProviders(providers: readonly Provider[]): void;
  setSendLimit(settings: SendSettings): void;
  /** Resolves once new connections use these keys. They survive a restart of the engine. */
  setNetworkKeys(keys: NetworkKeys): Promise<void>;
  /** Imports as UnixFS by streaming and pins the root here once every block is fsynced. */
  add(
    entries: AsyncIterable<AddEntry>,
    onProgress: (bytes: number) => void,
    profile?: ImportProfile,
    copyTo?: CopyTo,
  ): Promise<StoredItem>;
  /**
   * Imports a CAR and pins all of its roots here, or none: `readWholeCar` says what is refused.
   * Returns one item per root, with the bytes of its DAG and `files` 0. The CAR may leave out
   * blocks of the pin `base`; those that are not here are fetched.
   */
  addCar(
    car: CarSource,
    onProgress: (bytes: number) => void,
    copyTo?: CopyTo,
    base?: CidText,
  ): Promise<StoredItem[]>;
  /**
   * Gives back the claims that a successful `add` or `addCar` holds on its roots. Call it once with
   * the CIDs of the returned items, as soon as nothing would decide to unpin them any more.
   */
  unclaimAdded(cids: readonly CidText[]): void;
  /**
   * Fetches the whole DAG, fsyncs it, then reports `pinned`. Level-triggered: calling again is
   * harmless.
   */
  pin(cid: CidText): void;
  /**
   * Removes the pin. The next garbage collection deletes its blocks. While an add claims the root
   * (see `unclaimAdded`), it rejects with `conflict` and changes nothing.
   */
  unpin(cid: CidText): Promise<void>;
  onPinChange(listener: (status: PinStatus) => void): void;
}

export interface StoreConditions {
  /** The members whose content connection has gone silent. */
  readonly silentPeers: readonly PeerId[];
  /** kubo's garbage collection has been running for a long time. */
  readonly isCollecting: boolean;
  /** Describes a needed block that is damaged and not repaired yet. */
  readonly unrepaired: string | null;
  /** The last error of a store that fails every write. */
  readonly unwritable: string | null;
  /** The bytes a second that pass the send limit. */
  readonly sending: number;
  /** Why the engine has ended or did not start; null while it runs. */
  readonly deathCause: string | null;
}

/** The engine as an agent runs it. */
export interface NodeContent {
  /** Refuses calls while it doesn't run. */
  readonly engine: ContentEngine;
  /** Each read waits for `ready`. */
  readonly reads: ContentReads;
  /** Rejects if the engine's first start fails. The engine then retries by itself. */
  start(): Promise<void>;
  stop(): Promise<void>;
  /** Waits for the first start, or for a restart that is due in a moment. */
  ready(): Promise<void>;
  /** Where this node's content host listens; null while it doesn't run. */
  provider(): Provider | null;
  /** The first start has ended, and the engine doesn't run. */
  hasFailed(): boolean;
  conditions(): StoreConditions;
}
