/**
 * Fetches a whole DAG. A depth-first walk keeps many blocks in flight and fetches those that are
 * missing or damaged. It stops at whole nodes. Blocks arrive verified, are stored under the pin's
 * hold and are durable when the fetch resolves. The timeout counts from the last progress.
 */
import type { CID } from 'multiformats/cid';
import type { Ms } from '#base/brand.ts';
import type { PinStatus } from '../api.ts';
import { type BlockKey, blockKey, cidText, rawCode } from '../ipld/cid-text.ts';
import { linksOf } from '../ipld/dag.ts';
import { createDagWalk, type DagLink, keyOfLink, type WalkKey, walkKey } from '../ipld/dag-walk.ts';
import { createPace } from '../ipld/pace.ts';
import type { BlockLinks } from '../stores/block-links.ts';
import { isInStore } from '../stores/block-source.ts';
import type { BlockStore } from '../stores/block-store.ts';
import type { NodeFigures, NodeId } from '../stores/node-id.ts';
import {
  type BlockExchange,
  blockBytesGuess,
  MissingBlockError,
} from '../transfer/block-exchange.ts';
import type { FetchSession } from '../transfer/lookups.ts';
import { firstLostBlock } from './lost-block.ts';
import type { PushedBlocks } from './pushed-blocks.ts';
import { sharedBytesOf } from './shared-bytes.ts';
import { createStallGuard, type StallGuard } from './stall-guard.ts';
import type { VerifiedBlocks } from './verified-blocks.ts';

const underWayMax = 128;
/** Limit on bytes in flight. Received blocks wait in memory if the disk is slower than the link. */
const inHandMax = 16 * blockBytesGuess;

/** A smaller leaf is not worth the memory that it takes to remember it. */
const leafBytesMin = 32 * 1024;
/** A search for a missing block may ask for the providers of this many of its parents. */
const parentsMax = 4;
/** A walk goes on past this many missing blocks, so that one lost file does not cost the others. */
const missesMax = 1000;

export type FetchProgress = Pick<PinStatus, 'bytesDone' | 'bytesTotal' | 'blocks'>;

/** Has the store fetch and hold a whole DAG by its own means. Resolves to false if it did not. */
export type Pull = (
  root: CID,
  how: {
    readonly gcLease: number;
    /** The size of the DAG, as its root claims it. */
    readonly bytesTotal: number;
    /** Whether the root was in the store's kubo already. */
    readonly isLocal: boolean;
    readonly signal: AbortSignal;
    /** null reports that the fetch is alive, but has no new figures. */
    onProgress(done: Omit<FetchProgress, 'bytesTotal'> | null): void;
  },
) => Promise<boolean>;

/** What a store in kubo can do faster than the walks. */
export interface Shortcuts {
  readonly pull?: Pull;
  /** Whether the block is known to have no links. */
  isLeaf?(key: BlockKey): boolean;
}

export interface DagFetchDeps {
  readonly store: BlockStore & Shortcuts;
  readonly links: BlockLinks;
  readonly verifiedBlocks: VerifiedBlocks;
  readonly exchange: BlockExchange;
  readonly pushed: Pick<PushedBlocks, 'adopt' | 'bytes'>;
}

export interface DagFetchOptions {
  readonly gcLease: number;
  readonly session: FetchSession;
  readonly stallMs: Ms;
  readonly signal: AbortSignal;
  /** Takes the whole nodes at which the walk stopped. */
  readonly skipped: Set<NodeId>;
  /** Takes the large blocks that have no links although their codec allows them, as in CIDv0. */
  readonly leaves?: Set<WalkKey>;
  /** Links that are not followed. */
  readonly holes?: ReadonlySet<WalkKey> | undefined;
  /** Asks for a block that the store has lost before it hashes the others. @default false */
  readonly isLostFirst?: boolean;
  /** Of a DAG that seems to lack more bytes, only the root is stored. @default Infinity */
  readonly bytesMax?: number;
  onProgress(progress: FetchProgress): void;
}

/** Bytes of the whole DAG as its root claims. */
function claimedTotal(root: Uint8Array, links: readonly DagLink[]): number | null {
  let total = root.length;
  for (const link of links) {
    if (link.bytes === null) return null;
    total += link.bytes;
  }
  return total;
}

/** Creates the walk, which tracks unvisited links and blocks in flight. */
function createWalk(deps: DagFetchDeps, root: CID, options: DagFetchOptions, guard: StallGuard) {
  const { store, links, verifiedBlocks, exchange, pushed } = deps;
  const { signal } = guard.controller;
  const { bytesMax = Infinity, holes } = options;
  const walk = createDagWalk(root);
  const active = new Set<Promise<void>>();
  /** The blocks that were fetched for the estimate, until the walk reaches them. */
  const early = new Map<BlockKey, Uint8Array>();
  /** `bytesDone` and `blocks` leave out the whole nodes. */
  let bytesDone = 0;
  let blocks = 0;
  let skippedBytes = 0;
  let skippedBlocks = 0;
  let sharedBytes = 0;
  let inHand = 0;
  let bytesTotal: number | null = null;
  /** The estimate of the bytes to store, until it has been checked against the free space. */
  let unchecked: number | null = null;
  let rootIsLocal = false;
  let failure: { readonly error: unknown } | null = null;
  const misses: MissingBlockError[] = [];
  let onVisited = (): void => undefined;

  function fetchBlock({ cid, bytes, above }: DagLink): Promise<Uint8Array> {
    const how = { bytesHint: bytes, isRead: false, signal, onQueued: guard.moved, above };
    return exchange.fetch(options.session, cid, how);
  }

  async function fetchEarly(link: DagLink): Promise<Uint8Array> {
    const key = blockKey(link.cid);
    const known = await verifiedBlocks.read(key);
    if (known !== null) return known;
    const bytes = await fetchBlock(link);
    early.set(key, bytes);
    return bytes;
  }

  async function measure(bytes: Uint8Array): Promise<void> {
    const below = linksOf(root, bytes);
    bytesTotal = claimedTotal(bytes, below);
    rootIsLocal = isInStore(bytes);
    if (bytesTotal === null) return;
    sharedBytes = await sharedBytesOf(links, below, fetchEarly);
    const rootBytes = store.has(blockKey(root)) ? 0 : bytes.length;
    unchecked = Math.min(bytesTotal - sharedBytes, rootBytes + missingBytes(store, below));
  }

  function follow({ cid, above = [] }: DagLink, bytes: Uint8Array): void {
    // Blocks that a user put into the store's kubo need no space.
    if (unchecked !== null && !isInStore(bytes)) {
      // Pushed blocks may lie below a block that is missing.
      store.ensureSpace(unchecked - bytesDone - pushed.bytes());
      unchecked = null;
    }
    const below = linksOf(cid, bytes);
    const isLargeLeaf = below.length === 0 && bytes.length >= leafBytesMin;
    if (isLargeLeaf && cid.code !== rawCode) options.leaves?.add(walkKey(cid));
    const whole = links.findWhole(below);
    skip(whole);
    const lacking = below.filter((link) => !whole.has(link) && !holes?.has(keyOfLink(link)));
    walk.descend(lacking, [cid, ...above].slice(0, parentsMax));
  }

  function count(bytes: number, more = 1): void {
    blocks += more;
    bytesDone += bytes;
    guard.moved();
    const done = { bytesDone: bytesDone + skippedBytes, blocks: blocks + skippedBlocks };
    options.onProgress({ ...done, bytesTotal });
  }

  function skip(whole: ReadonlyMap<DagLink, NodeFigures>): void {
    store.holdNodes(options.gcLease, whole.values());
    for (const [link, node] of whole) {
      if (options.skipped.has(node.id)) continue;
      options.skipped.add(node.id);
      skippedBytes += link.bytes ?? node.bytes;
      skippedBlocks += node.weight;
    }
  }

  async function visit(link: DagLink, key: BlockKey): Promise<void> {
    const { cid } = link;
    const node = links.find(cid, key);
    if (node !== null && links.isWhole(node)) {
      pushed.adopt(key);
      skip(new Map([[link, node]]));
      return count(0, 0);
    }
    // The table may have lost a block that the disk has. It is hashed below, like any other.
    store.adopt(options.gcLease, key);
    const size = store.bytesOf(key);
    let known: Uint8Array | null = null;
    if (size !== null) {
      store.hold(options.gcLease, key);
      if (pushed.adopt(key) && cid.code === rawCode && blocks > 0) return count(size);
      known = await verifiedBlocks.read(key);
    }
    const bytes = known ?? early.get(key) ?? (await fetchBlock(link));
    early.delete(key);
    // Without a size there is no estimate and no pull, both of which would ask for the holes.
    if (blocks === 0 && holes === undefined) await measure(bytes);
    follow(link, bytes);
    if (known === null) await verifiedBlocks.put(options.gcLease, key, bytes);
    count(bytes.length);
  }

  function launch(): void {
    while (active.size < underWayMax && inHand < inHandMax) {
      const link = walk.next();
      if (link === undefined) return;
      const key = blockKey(link.cid);
      const bytes = Math.min(link.bytes ?? blockBytesGuess, blockBytesGuess);
      inHand += bytes;
      const work: Promise<void> = visit(link, key)
        .catch((error: unknown) => {
          if (error instanceof MissingBlockError && misses.length < missesMax) misses.push(error);
          else failure ??= { error };
        })
        .finally(() => {
          inHand -= bytes;
          active.delete(work);
          onVisited();
        });
      active.add(work);
    }
  }

  async function pull(total: number): Promise<boolean> {
    if (store.pull === undefined) return false;
    await store.flush(options.gcLease);
    return store.pull(root, {
      gcLease: options.gcLease,
      bytesTotal: total,
      isLocal: rootIsLocal,
      signal,
      onProgress: (done) => {
        guard.moved();
        if (done !== null) options.onProgress({ ...done, bytesTotal: total });
      },
    });
  }

  async function restoreLostBlock(): Promise<void> {
    const link = await firstLostBlock(deps, root, signal);
    if (link === null) return;
    const key = blockKey(link.cid);
    store.adopt(options.gcLease, key);
    if (!store.has(key)) await verifiedBlocks.put(options.gcLease, key, await fetchBlock(link));
  }

  async function run(): Promise<boolean> {
    if (options.isLostFirst && holes === undefined) await restoreLostBlock();
    const pace = createPace(signal);
    for (launch(); active.size > 0; launch()) {
      // A race would add a reaction to every block in flight, each time that one ends.
      await new Promise<void>((resolve) => {
        onVisited = resolve;
      });
      await pace();
      // Several may have ended at once; none of their failures may be lost.
      if (failure !== null) throw failure.error;
      if (blocks > 1 || !walk.hasPending() || bytesTotal === null) continue;
      if (bytesTotal - sharedBytes > bytesMax) return false;
      // A pull hashes the shared blocks too.
      if (sharedBytes < bytesTotal / 2 && (await pull(bytesTotal))) return true;
    }
    if (misses.length === 0) return true;
    await store.flush(options.gcLease);
    throw misses[0];
  }

  return { run, ended: () => Promise.all(active) };
}

/** Resolves to true once the DAG is stored, or to false if it lacks more than `bytesMax`. */
export async function fetchDag(
  deps: DagFetchDeps,
  root: CID,
  options: DagFetchOptions,
): Promise<boolean> {
  const guard = createStallGuard(cidText(root), options.stallMs, options.signal);
  const walk = createWalk(deps, root, options, guard);
  try {
    const isWhole = await walk.run();
    await deps.store.flush(options.gcLease);
    return isWhole;
  } catch (thrown) {
    guard.controller.abort(thrown);
    await walk.ended();
    throw thrown;
  } finally {
    guard.end();
  }
}

/**
 * Estimates the missing bytes below the links. A link whose block is stored counts as a complete
 * subtree, and a repeated link counts once.
 */
function missingBytes(store: BlockStore, links: readonly DagLink[]): number {
  const claims = new Map(links.map(({ cid, bytes }) => [blockKey(cid), bytes ?? 0]));
  return [...claims].reduce((sum, [key, bytes]) => sum + (store.has(key) ? 0 : bytes), 0);
}
