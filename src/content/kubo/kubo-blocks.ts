/**
 * Keeps the bytes of the block store in kubo instead of in files. kubo stores blocks by multihash,
 * so each is addressed as a raw block. Writes are sent in batches.
 *
 * Removing a block only marks kubo as having garbage. Other pins in kubo may need the block, and
 * only kubo's own collection knows.
 */
import { base32upper } from 'multiformats/bases/base32';
import { CID } from 'multiformats/cid';
import { decode } from 'multiformats/hashes/digest';
import { AgentError } from '../../base/error.ts';
import { type BlockKey, matchesKey, rawCode } from '../cid-text.ts';
import type { BlockFiles } from '../embedded/block-files.ts';
import type { ContentDb } from '../embedded/content-db.ts';
import type { Block, KuboApi } from './kubo-api.ts';

const batchesMax = 2;
const pageLimit = 1000;
/** A codec that no pin uses: the one for CAR files. */
const unusedCode = 0x0202;

const cidOf = (key: BlockKey, code = rawCode): CID =>
  CID.createV1(code, decode(base32upper.decode(key)));

export interface KuboBlocks extends BlockFiles {
  /** Runs `work` while `found` reports this block, which was just read from kubo. */
  whileFound<T>(key: BlockKey, bytes: number, work: () => T): T;
  /** Deletes the block from kubo if it is corrupt there. kubo never overwrites a block. */
  evictCorrupt(key: BlockKey): Promise<void>;
  /** Runs kubo's garbage collection if blocks were removed. Writes wait until it ends. */
  sweep(): Promise<void>;
}

export function createKuboBlocks(kubo: KuboApi, { sql }: ContentDb): KuboBlocks {
  const page = sql.prepare('SELECT key FROM blocks WHERE key > ? ORDER BY key LIMIT ?');
  let next: { blocks: Block[]; sent: PromiseWithResolvers<unknown> } | null = null;
  let underWay = 0;
  let found: { readonly key: BlockKey; readonly bytes: number } | null = null;
  let hasGarbage = false;
  let sweeping: Promise<void> | null = null;

  function send(): void {
    if (next === null || underWay >= batchesMax || sweeping !== null) return;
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

  async function write(key: BlockKey, bytes: Uint8Array): Promise<void> {
    if (next === null) setImmediate(send);
    next ??= { blocks: [], sent: Promise.withResolvers() };
    next.blocks.push({ cid: cidOf(key), bytes });
    await next.sent.promise;
  }

  async function* keys(): AsyncGenerator<BlockKey> {
    for (let after: BlockKey | undefined = ''; after !== undefined; ) {
      const rows = page.all(after, pageLimit) as { key: BlockKey }[];
      for (const { key } of rows) yield key;
      after = rows.at(-1)?.key;
      await new Promise(setImmediate);
    }
  }

  return {
    write,
    read: async (key) => {
      const bytes = await kubo.block(cidOf(key));
      if (bytes === null) throw new AgentError('not-found', `block ${key} is not in kubo`);
      return bytes;
    },
    remove: async () => {
      hasGarbage = true;
    },
    found: (key) => (found?.key === key ? found.bytes : null),
    syncFolders: async () => undefined,
    keys,
    whileFound: (key, bytes, work) => {
      found = { key, bytes };
      try {
        return work();
      } finally {
        found = null;
      }
    },
    evictCorrupt: async (key) => {
      const bytes = await kubo.block(cidOf(key));
      if (bytes === null || (await matchesKey(key, bytes))) return;
      // kubo refuses to delete a block under a CID that a pin links to.
      await kubo.removeBlock(cidOf(key, unusedCode));
    },
    sweep: async () => {
      if (hasGarbage && sweeping === null) {
        hasGarbage = false;
        sweeping = kubo.collectGarbage().finally(() => {
          sweeping = null;
          send();
        });
      }
      await sweeping;
    },
  };
}
