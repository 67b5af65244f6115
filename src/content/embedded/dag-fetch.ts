/**
 * Fetches a whole DAG. A depth-first walk keeps many blocks in flight and fetches those that are
 * missing or damaged. Blocks arrive verified, are stored under the pin's hold and are durable when
 * the fetch resolves. The timeout counts from the last progress, not from the start.
 */
import type { CID } from 'multiformats/cid';
import type { Ms } from '../../base/brand.ts';
import { AgentError } from '../../base/error.ts';
import { type BlockKey, blockKey, cidText } from '../cid-text.ts';
import { isInStore } from '../sources/block-source.ts';
import { type BlockExchange, blockBytesGuess, type FetchSession } from './block-exchange.ts';
import type { BlockStore } from './block-store.ts';
import { type DagLink, linksOf } from './dag.ts';
import { createStallGuard, type StallGuard } from './stall-guard.ts';
import type { VerifiedBlocks } from './verified-blocks.ts';

const underWayMax = 128;
/** Limit on bytes in flight. Received blocks wait in memory if the disk is slower than the link. */
const inHandMax = 16 * blockBytesGuess;
const visitedMax = 50_000_000;

export interface FetchProgress {
  readonly bytesDone: number;
  readonly bytesTotal: number | null;
  readonly blocks: number;
}

export interface DagFetchDeps {
  readonly store: BlockStore;
  readonly sound: VerifiedBlocks;
  readonly exchange: BlockExchange;
}

export interface DagFetchOptions {
  readonly holder: number;
  readonly session: FetchSession;
  readonly stallMs: Ms;
  readonly signal: AbortSignal;
  /** Of a DAG that claims to be larger, only the root is fetched. @default Infinity */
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
function createWalk(deps: DagFetchDeps, options: DagFetchOptions, guard: StallGuard) {
  const { store, sound, exchange } = deps;
  const { signal } = guard.controller;
  const { bytesMax = Infinity } = options;
  const visited = new Set<BlockKey>();
  const stack: DagLink[] = [];
  const active = new Set<Promise<void>>();
  let [bytesDone, blocks, inHand] = [0, 0, 0];
  let bytesTotal: number | null = null;
  let failure: { readonly error: unknown } | null = null;

  function follow(cid: CID, bytes: Uint8Array): void {
    const links = linksOf(cid, bytes);
    if (blocks === 0) {
      bytesTotal = claimedTotal(bytes, links);
      const hereBytes = store.has(blockKey(cid)) ? bytes.length : 0;
      // A root that the user put into the store's kubo usually has its DAG there too.
      if (bytesTotal !== null && !isInStore(bytes))
        store.ensureSpace(missingBytes(store, bytesTotal, links) - hereBytes);
    }
    for (let i = links.length - 1; i >= 0; i--) {
      const link = links[i];
      if (link !== undefined) stack.push(link);
    }
  }

  function count(bytes: number): void {
    blocks += 1;
    bytesDone += bytes;
    guard.moved();
    options.onProgress({ bytesDone, bytesTotal, blocks });
  }

  async function visit(link: DagLink, key: BlockKey): Promise<void> {
    const { cid } = link;
    if (store.has(key)) {
      store.hold(options.holder, key);
      const known = await sound.read(key);
      if (known !== null) {
        follow(cid, known);
        return count(known.length);
      }
    }
    const how = { bytesHint: link.bytes, isRead: false, signal };
    const bytes = await exchange.fetch(options.session, cid, how);
    follow(cid, bytes);
    await sound.put(options.holder, key, bytes);
    count(bytes.length);
  }

  function launch(): void {
    while (active.size < underWayMax && inHand < inHandMax) {
      const link = stack.pop();
      if (link === undefined) return;
      const key = blockKey(link.cid);
      if (visited.has(key)) continue;
      if (visited.size >= visitedMax)
        throw new AgentError('too-large', `a DAG of more than ${visitedMax} blocks`);
      visited.add(key);
      const bytes = Math.min(link.bytes ?? blockBytesGuess, blockBytesGuess);
      inHand += bytes;
      const work: Promise<void> = visit(link, key)
        .catch((error: unknown) => {
          failure ??= { error };
        })
        .finally(() => {
          inHand -= bytes;
          active.delete(work);
        });
      active.add(work);
    }
  }

  async function run(root: CID): Promise<boolean> {
    stack.push({ cid: root, bytes: null });
    for (launch(); active.size > 0; launch()) {
      await Promise.race(active);
      // Several may have ended at once; none of their failures may be lost.
      if (failure !== null) throw failure.error;
      signal.throwIfAborted();
      if (blocks === 1 && (bytesTotal ?? 0) > bytesMax) return false;
    }
    return true;
  }

  return { run, ended: () => Promise.all(active) };
}

/** Resolves to true once the DAG is stored, or to false if it claims more than `bytesMax`. */
export async function fetchDag(
  deps: DagFetchDeps,
  root: CID,
  options: DagFetchOptions,
): Promise<boolean> {
  const guard = createStallGuard(cidText(root), options.stallMs, options.signal);
  const walk = createWalk(deps, options, guard);
  try {
    const isWhole = await walk.run(root);
    await deps.store.flush(options.holder);
    return isWhole;
  } catch (thrown) {
    guard.controller.abort(thrown);
    await walk.ended();
    throw thrown;
  } finally {
    guard.end();
  }
}

/** Estimates the missing bytes. A link whose block is stored counts as a complete subtree. */
function missingBytes(store: BlockStore, total: number, links: readonly DagLink[]): number {
  const here = links.filter((link) => store.has(blockKey(link.cid)));
  return total - here.reduce((sum, link) => sum + (link.bytes ?? 0), 0);
}
