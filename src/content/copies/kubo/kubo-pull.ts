/**
 * The fast way into kubo: kubo pins the DAG itself, with blocks from its repo and its peers. It
 * does not hash what it had before, so the agent reads and hashes every block meanwhile. It enters
 * them in its table only once the pin protects them.
 *
 * If kubo gets no further, a block is corrupt or the counts of blocks differ, the agent fetches the
 * DAG as usual.
 */
import type { CID } from 'multiformats/cid';
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { pause } from '#base/system/deadline.ts';
import { rootOfKuboPin } from '#daemons/kubo/agent-pins.ts';
import { type BlockKey, blockKey, dagPbCode, matchesKey } from '../../ipld/cid-text.ts';
import { linksOf } from '../../ipld/dag.ts';
import { createDagWalk, type DagLink } from '../../ipld/dag-walk.ts';
import { createPace } from '../../ipld/pace.ts';
import type { KuboApi } from '../../stores/kubo/kubo-api.ts';
import type { PinKeeper } from '../../stores/kubo/pin-keeper.ts';
import type { Pull } from '../dag-fetch.ts';

/** Smaller DAGs gain nothing. */
const bytesMin = 1024 * 1024;
const stallMs: Ms = 2000;
/** After a stall, kubo's peers are probably not the holders. They are not tried for this long. */
const pauseMs: Ms = 30_000;
const askedMax = 16;
const pollMs: Ms = 20;

type PullOptions = Parameters<Pull>[1];

interface Entry {
  readonly key: BlockKey;
  readonly size: number;
  /** A dag-pb block without links. */
  readonly isLeaf: boolean;
}

interface Hashed extends Entry {
  readonly links: readonly DagLink[];
}

export interface PullDeps {
  readonly kubo: KuboApi;
  readonly keeper: PinKeeper;
  readonly pinName: string;
  readonly bytesFree: () => number;
  /** Enters a block that kubo has in the table. */
  readonly adopt: (gcLease: number, key: BlockKey, bytes: number) => Promise<void>;
}

export function createKuboPull({ kubo, keeper, pinName, bytesFree, adopt }: PullDeps) {
  /** For each GC lease, the dag-pb blocks that are known to have no links. */
  const leaves = new Map<number, Set<BlockKey>>();
  let bytesUnderWay = 0;
  let pauseEndsMs = 0;

  /** Null if kubo lacks the block. Unless `isSure`, also if only its file is missing. */
  async function inspect(cid: CID, isSure = false): Promise<Hashed | null> {
    const key = blockKey(cid);
    const files = await kubo.files();
    let bytes = (await files?.read(key)) ?? null;
    if (bytes === null && (isSure || files === null)) bytes = await kubo.block(cid);
    if (bytes === null) return null;
    if (!(await matchesKey(key, bytes)))
      throw new AgentError('damaged', `block ${cid} is corrupt in kubo`);
    const links = linksOf(cid, bytes);
    return { key, size: bytes.length, links, isLeaf: links.length === 0 && cid.code === dagPbCode };
  }

  /** Polls, because a waiting read would make kubo ask its peers for the block a second time. */
  async function arrival(cid: CID, pinEnded: AbortSignal): Promise<Hashed> {
    for (;;) {
      const isLastTry = pinEnded.aborted;
      const block = await inspect(cid, isLastTry);
      if (block !== null) return block;
      if (isLastTry) throw new AgentError('damaged', `block ${cid} is missing in kubo`);
      await pause(pollMs, pinEnded);
    }
  }

  /** Hashes the DAG's blocks as they arrive in kubo. */
  async function hashAll(root: CID, how: PullOptions, pinEnded: AbortSignal): Promise<Entry[]> {
    const entries: Entry[] = [];
    const walk = createDagWalk(root);
    const nextGroup = (): CID[] =>
      Array.from({ length: askedMax }).flatMap(() => walk.next()?.cid ?? []);
    for (let group = nextGroup(); group.length > 0; group = nextGroup()) {
      how.signal.throwIfAborted();
      const found = await Promise.all(group.map((cid) => inspect(cid)));
      for (const [i, cid] of group.entries()) {
        const { links, ...entry } = found[i] ?? (await arrival(cid, pinEnded));
        entries.push(entry);
        walk.descend(links);
      }
      how.onProgress(null);
    }
    return entries;
  }

  /** Returns the number of the DAG's blocks that kubo visited. */
  async function pin(root: CID, target: CID, how: PullOptions): Promise<number> {
    const visited = await kubo.addPin(target, pinName, {
      stallMs,
      signal: how.signal,
      onProgress: (blocks, bytesDone) => {
        if (bytesDone > how.bytesTotal + bytesMin || bytesFree() === 0)
          throw new AgentError('too-large', `${root} is larger than it claims`);
        how.onProgress({ blocks, bytesDone });
      },
    });
    const wrappers = rootOfKuboPin(target).equals(target.toV1()) ? 0 : 1;
    return visited - wrappers;
  }

  async function enter(entries: readonly Entry[], how: PullOptions): Promise<void> {
    const own = new Set<BlockKey>();
    leaves.set(how.gcLease, own);
    const pace = createPace(how.signal);
    for (const { key, size, isLeaf } of entries) {
      await pace();
      await adopt(how.gcLease, key, size);
      if (isLeaf) own.add(key);
      how.onProgress(null);
    }
  }

  async function pinAndEnter(root: CID, how: PullOptions): Promise<boolean> {
    const target = await keeper.target(root);
    if (target === null) return false;
    const ended = new AbortController();
    const failed = new AbortController();
    const pinning = pin(root, target, how).finally(() => ended.abort());
    pinning.catch(() => failed.abort());
    const signal = AbortSignal.any([how.signal, failed.signal]);
    const hashing = hashAll(root, { ...how, signal }, ended.signal);
    // Whichever fails, the usual fetch must not start before both have ended.
    await Promise.allSettled([pinning, hashing]);
    const visited = await pinning;
    const entries = await hashing;
    await enter(entries, how);
    return entries.length === visited;
  }

  const pull: Pull = async (root, how) => {
    const { bytesTotal, isLocal, gcLease } = how;
    const link = kubo.link();
    const mayAsk = link.state === 'up' && link.hasPeers && performance.now() >= pauseEndsMs;
    if (!(isLocal || mayAsk) || bytesTotal < bytesMin) return false;
    if (bytesUnderWay + bytesTotal > bytesFree()) return false;
    bytesUnderWay += bytesTotal;
    // The usual fetch meets any lasting cause of a failure again, and reports it.
    const isWhole = await pinAndEnter(root, how).catch(() => {
      if (!how.signal.aborted) pauseEndsMs = performance.now() + pauseMs;
      return false;
    });
    bytesUnderWay -= bytesTotal;
    if (!isWhole) leaves.delete(gcLease);
    return isWhole;
  };

  return {
    pull,
    isLeaf: (key: BlockKey): boolean => [...leaves.values()].some((own) => own.has(key)),
    forget: (gcLease: number): void => void leaves.delete(gcLease),
  };
}
