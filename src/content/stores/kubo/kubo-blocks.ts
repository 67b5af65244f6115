/**
 * Keeps the bytes of the block store in kubo instead of in files. kubo stores blocks by multihash,
 * so each is addressed as a raw block. Writes are sent in batches.
 *
 * Invariant: a write succeeds only after the same bytes were read back. kubo accepts a block that
 * it believes it has without writing it, even if its own copy is corrupt or gone.
 *
 * Removing a block does nothing here. Other pins may need it, and only kubo's collection knows.
 */

import { AgentError } from '#base/error.ts';
import { pagesAfter } from '#base/system/pages.ts';
import { createSemaphore } from '#base/system/semaphore.ts';
import type { Block } from '../../ipld/car-file.ts';
import { type BlockKey, cidOfKey } from '../../ipld/cid-text.ts';
import type { ContentDb } from '../content-db.ts';
import type { BlockFiles } from '../embedded/block-files.ts';
import type { KuboApi } from './kubo-api.ts';

const batchesMax = 2;
const readsMax = 16;
const pageLimit = 1000;

/** Blocks of an add or a fetch left kubo before they were pinned. That is no damage. */
export const collectedError = (what: string): AgentError =>
  new AgentError(
    'unavailable',
    `kubo deleted blocks before they were pinned, as \`ipfs repo gc\` does; try again (${what})`,
  );

export interface KuboBlocks extends BlockFiles {
  /** Runs `work` while `found` reports this block, which was just read from kubo and hashed. */
  whileFound<T>(key: BlockKey, bytes: number, work: () => T): T;
}

export interface KuboBlocksDeps {
  readonly kubo: KuboApi;
  readonly db: ContentDb;
  /** kubo has other bytes for a block that was just written. Resolves once they are replaced. */
  readonly onCorrupt: (key: BlockKey, bytes: Uint8Array) => Promise<void>;
  /** A block was written and read back. */
  readonly onWritten: (key: BlockKey) => void;
  /** kubo lacks a block that the table has. */
  readonly onMissing: (key: BlockKey) => Promise<void>;
}

export function createKuboBlocks({ kubo, db, ...deps }: KuboBlocksDeps): KuboBlocks {
  const page = db.sql.prepare('SELECT key FROM blocks WHERE key > ? ORDER BY key LIMIT ?');
  const reads = createSemaphore(readsMax);
  let next: { blocks: Block[]; sent: PromiseWithResolvers<unknown> } | null = null;
  let underWay = 0;
  let found: { readonly key: BlockKey; readonly bytes: number } | null = null;

  function send(): void {
    if (next === null || underWay >= batchesMax) return;
    const { blocks, sent } = next;
    next = null;
    underWay += 1;
    kubo
      .putBlocks(blocks)
      .then(sent.resolve, sent.reject)
      .finally(() => {
        underWay -= 1;
        send();
      });
  }

  async function putAndRead(key: BlockKey, block: Block): Promise<Uint8Array | null> {
    if (next === null) setImmediate(send);
    next ??= { blocks: [], sent: Promise.withResolvers() };
    next.blocks.push(block);
    await next.sent.promise;
    const files = await kubo.files();
    return reads.run(async () => (await files?.read(key)) ?? kubo.block(block.cid));
  }

  async function write(key: BlockKey, bytes: Uint8Array): Promise<void> {
    const block = { cid: cidOfKey(key), bytes };
    // A failed read corrects kubo's cache of the blocks that it has, so the second write is real.
    const stored = (await putAndRead(key, block)) ?? (await putAndRead(key, block));
    if (stored === null) throw collectedError(`block ${key}`);
    if (Buffer.compare(stored, bytes) !== 0) await deps.onCorrupt(key, bytes);
    deps.onWritten(key);
  }

  async function* keys(): AsyncGenerator<BlockKey> {
    const read = (after: BlockKey | null): BlockKey[] =>
      page.all(after ?? '', pageLimit).map(({ key }) => String(key));
    for (const found of pagesAfter(read)) {
      yield* found;
      await new Promise(setImmediate);
    }
  }

  return {
    write,
    read: async (key) => {
      const bytes = await kubo.block(cidOfKey(key));
      if (bytes !== null) return bytes;
      await deps.onMissing(key);
      throw new AgentError('not-found', `block ${key} is not in kubo`);
    },
    remove: async () => undefined,
    found: (key) => (found?.key === key ? found.bytes : null),
    sync: async () => undefined,
    keys,
    whileFound: (key, bytes, work) => {
      found = { key, bytes };
      try {
        return work();
      } finally {
        found = null;
      }
    },
  };
}
