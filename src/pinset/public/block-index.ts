/**
 * Finds the public roots that contain a block. Every node builds this index by itself, from the
 * blocks that have links, so it can serve an inner block without a copy and without having served
 * its parent. A block is listed with the codec of its link: bytes that are a file's content there
 * must not be read as links to other blocks.
 */
import { DatabaseSync } from 'node:sqlite';
import { setTimeout as wait } from 'node:timers/promises';
import type { CID } from 'multiformats/cid';
import type { CidText, Ms } from '../../base/brand.ts';
import { asBytes, dagPbCode, parseCid, rawCode } from '../../content/formats/cid-text.ts';
import { linksOf } from '../../content/formats/dag.ts';
import { createDagWalk, type WalkKey, walkKey } from '../../content/formats/dag-walk.ts';
import { createPace } from '../../content/formats/pace.ts';
import { loadEntry } from '../../content/formats/resolve-path.ts';
import { createSemaphore } from '../../system/semaphore.ts';

/** About 100 MB. Roots beyond it are served only by their paths. */
const blocksMaxDefault = 1_000_000;
const walksAtOnce = 4;
const rootsPerBlockMax = 16;
const deleteRows = 500;
const retryMs: Ms = 30_000;
const pollMs: Ms = 20;
/** The CID of a link alone is longer than this. */
const leafOverheadBytesMax = 24;

export interface BlockIndex {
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
  /** When its last walk failed, if that was so and no other has begun. */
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
): BlockIndex {
  const db = new DatabaseSync(':memory:');
  db.exec(`
    CREATE TABLE blocks (hash BLOB, codec INTEGER, root INTEGER, PRIMARY KEY (hash, codec, root))
      WITHOUT ROWID;
    CREATE INDEX by_root ON blocks (root)`);
  const insert = db.prepare('INSERT OR IGNORE INTO blocks VALUES (?, ?, ?)');
  const select = db.prepare(
    `SELECT root FROM blocks WHERE hash = ?1 AND ?2 IN (codec, ${rawCode})
     ORDER BY root DESC LIMIT ${rootsPerBlockMax}`,
  );
  const remove = db.prepare(
    `DELETE FROM blocks WHERE (hash, codec, root) IN
       (SELECT hash, codec, root FROM blocks WHERE root = ? LIMIT ${deleteRows})`,
  );
  const byCid = new Map<CidText, Root>();
  const byId = new Map<number, Root>();
  const walks = createSemaphore(walksAtOnce);
  const firstWalks = new Set<Root>();
  let nextId = 0;
  let blocks = 0;

  async function walk({ id, cid: root, ended: { signal } }: Root): Promise<void> {
    const dag = createDagWalk(parseCid(root, 'cid'));
    const leaves = new Set<WalkKey>();
    for await (const { cid } of dag.steps(signal)) {
      if (blocks >= blocksMax) throw new Error('the index is full');
      blocks += Number(insert.run(cid.multihash.bytes, cid.code, id).changes);
      if (asBytes(cid).code === rawCode || leaves.delete(walkKey(cid))) continue;
      const block = await load(cid, root);
      for (const leaf of await leavesOf(cid, block)) leaves.add(leaf);
      dag.descend(linksOf(cid, block));
    }
  }

  function begin(root: Root): void {
    root.failedMs = null;
    void walks
      .run(() => walk(root), root.ended.signal)
      .catch(() => {
        root.failedMs = performance.now();
      })
      .finally(() => firstWalks.delete(root));
  }

  function forget(root: Root): void {
    root.ended.abort();
    byCid.delete(root.cid);
    byId.delete(root.id);
    firstWalks.delete(root);
  }

  async function deleteBlocks(roots: readonly Root[]): Promise<void> {
    const pace = createPace();
    for (const { id } of roots)
      for (let count = deleteRows; count === deleteRows && db.isOpen; await pace()) {
        count = Number(remove.run(id).changes);
        blocks -= count;
      }
  }

  const rootsOf = (cid: CID): CidText[] =>
    select
      .all(cid.multihash.bytes, cid.code)
      .flatMap(({ root }) => byId.get(Number(root))?.cid ?? []);

  return {
    setRoots: (roots) => {
      const wanted = new Set(roots);
      const gone = [...byCid.values()].filter(({ cid }) => !wanted.has(cid));
      gone.forEach(forget);
      void deleteBlocks(gone);
      for (const root of byCid.values())
        if (root.failedMs !== null && performance.now() - root.failedMs > retryMs) begin(root);
      for (const cid of wanted) {
        if (byCid.has(cid)) continue;
        nextId += 1;
        const root: Root = { id: nextId, cid, ended: new AbortController(), failedMs: null };
        byCid.set(cid, root);
        byId.set(root.id, root);
        firstWalks.add(root);
        begin(root);
      }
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
      db.close();
    },
  };
}
