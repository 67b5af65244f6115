/**
 * Finds the public roots that contain a block. Every node builds this index by itself, from the
 * blocks that have links, so it can serve an inner block without a copy and without having served
 * its parent. A block is listed with the codec of its link: bytes that are a file's content there
 * must not be read as links to other blocks. A walk stops at what another root has indexed, so a
 * new version costs what has changed.
 */

import { setTimeout as wait } from 'node:timers/promises';
import type { CID } from 'multiformats/cid';
import { present } from '#base/assert.ts';
import type { CidText, Ms } from '#base/brand.ts';
import { createSemaphore } from '#base/system/semaphore.ts';
import { asBytes, dagPbCode, parseCid, rawCode } from '#content/ipld/cid-text.ts';
import { linksOf } from '#content/ipld/dag.ts';
import { createDagWalk, type DagLink, type WalkKey, walkKey } from '#content/ipld/dag-walk.ts';
import { createPace } from '#content/ipld/pace.ts';
import { loadEntry } from '#content/ipld/resolve-path.ts';
import { createBlockGraph } from './block-graph.ts';

/** About 130 MB. Roots beyond it are served only by their paths. */
const blocksMaxDefault = 1_000_000;
const walksAtOnce = 4;
const goneMax = 16;
const retryMs: Ms = 30_000;
const pollMs: Ms = 20;
/** The CID of a link alone is longer than this. */
const leafOverheadBytesMax = 24;

export interface PublicBlockIndex {
  /** Indexes these roots in the background, and forgets all others. */
  setRoots(roots: Iterable<CidText>): void;
  /** Any block may be read as raw bytes. The roots may have stopped being public. */
  rootsOf(cid: CID): CidText[];
  /** Resolves with false if a first walk still runs after this time, and has not met the block. */
  settled(cid: CID, timeoutMs: Ms): Promise<boolean>;
  close(): void;
}

interface Root {
  readonly id: number;
  readonly cid: CidText;
  readonly ended: AbortController;
  /** When its last walk failed; null if that succeeded or is still running. */
  failedMs: Ms | null;
}

/** The parts of a file that are too small to have links. Old importers wrap each in dag-pb. */
async function leavesOf(cid: CID, block: Uint8Array): Promise<WalkKey[]> {
  if (cid.code !== dagPbCode) return [];
  const entry = await loadEntry(cid, async () => block).catch(() => null);
  if (entry?.type !== 'file') return [];
  return entry.node.Links.flatMap(({ Hash, Tsize = Infinity }, at) => {
    const overhead = Tsize - Number(entry.unixfs.blockSizes[at] ?? 0);
    return Hash.code === dagPbCode && overhead > 0 && overhead <= leafOverheadBytesMax
      ? walkKey(Hash)
      : [];
  });
}

export function createBlockIndex(
  load: (cid: CID, root: CidText) => Promise<Uint8Array>,
  blocksMax = blocksMaxDefault,
): PublicBlockIndex {
  const graph = createBlockGraph();
  const byCid = new Map<CidText, Root>();
  const byId = new Map<number, Root>();
  const walks = createSemaphore(walksAtOnce);
  const firstWalks = new Set<Root>();
  /**
   * Roots that are gone. They stay until the new ones, which may share their blocks, are walked.
   */
  const gone: Root[] = [];
  let removals: Promise<unknown> = Promise.resolve();
  let lastId = 0;

  async function walk({ id, cid: root, ended: { signal } }: Root): Promise<void> {
    const top = parseCid(root, 'cid');
    const pace = createPace(signal);
    const dag = createDagWalk(top);
    /** The numbers of the blocks that are to be read. */
    const unread = new Map<WalkKey, number>();
    const read: number[] = [];

    async function link(parent: number, cid: CID, isLeaf: boolean): Promise<boolean> {
      await pace();
      if (graph.size() >= blocksMax) await removeGone();
      signal.throwIfAborted();
      if (graph.size() >= blocksMax) throw new Error('the index is full');
      const child = graph.link(parent, cid);
      if (child.isWhole || isLeaf || asBytes(cid).code === rawCode) return false;
      unread.set(walkKey(cid), child.id);
      return true;
    }

    if (!(await link(id, top, false))) return;
    for await (const { cid } of dag.steps(signal)) {
      const parent = present(unread.get(walkKey(cid)), 'a linked block');
      const block = await load(cid, root);
      const leaves = new Set(await leavesOf(cid, block));
      const below: DagLink[] = [];
      for (const one of linksOf(cid, block))
        if (await link(parent, one.cid, leaves.has(walkKey(one.cid)))) below.push(one);
      dag.descend(below);
      unread.delete(walkKey(cid));
      read.push(parent);
    }
    for (const whole of read) {
      await pace();
      graph.markWhole(whole);
    }
  }

  function removeGone(): Promise<unknown> {
    removals = Promise.all([removals, ...gone.splice(0).map(({ id }) => graph.remove(id))]).then(
      () => null,
    );
    return removals;
  }

  function removeGoneIfDue(): void {
    if (firstWalks.size === 0 || gone.length > goneMax) void removeGone();
  }

  function begin(root: Root): void {
    root.failedMs = null;
    void walks
      .run(() => walk(root), root.ended.signal)
      .catch(() => {
        root.failedMs = performance.now();
      })
      .finally(() => {
        firstWalks.delete(root);
        removeGoneIfDue();
      });
  }

  function forget(root: Root): void {
    root.ended.abort();
    byCid.delete(root.cid);
    byId.delete(root.id);
    firstWalks.delete(root);
  }

  const rootsOf = (cid: CID): CidText[] =>
    graph.rootsAbove(cid, (id) => byId.has(id)).flatMap((id) => byId.get(id)?.cid ?? []);

  return {
    setRoots: (roots) => {
      const wanted = new Set(roots);
      for (const root of [...byCid.values()].filter(({ cid }) => !wanted.has(cid))) {
        forget(root);
        gone.push(root);
      }
      for (const root of byCid.values())
        if (root.failedMs !== null && performance.now() - root.failedMs > retryMs) begin(root);
      for (const cid of wanted) {
        if (byCid.has(cid)) continue;
        lastId -= 1;
        const root: Root = { id: lastId, cid, ended: new AbortController(), failedMs: null };
        byCid.set(cid, root);
        byId.set(root.id, root);
        firstWalks.add(root);
        begin(root);
      }
      removeGoneIfDue();
    },
    rootsOf,
    settled: async (cid, timeoutMs) => {
      const endMs = performance.now() + timeoutMs;
      while (firstWalks.size > 0 && rootsOf(cid).length === 0) {
        if (performance.now() > endMs) return false;
        await wait(pollMs);
      }
      return true;
    },
    close: () => {
      [...byCid.values()].forEach(forget);
      gone.length = 0;
      graph.close();
    },
  };
}
