/** The real tables and block store over blocks in memory, so that a test controls their order. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { present } from '#base/assert.ts';
import { openStorage } from '#content/copies/content-storage.ts';
import { createVerifiedBlocks } from '#content/copies/verified-blocks.ts';
import { blockKey } from '#content/ipld/cid-text.ts';
import { contradictions } from '#content/stores/content-schema.ts';
import type { BlockFiles } from '#content/stores/embedded/block-files.ts';
import type { Block } from './dag-blocks.ts';
import { completeDag } from './stored-pins.ts';

export const keyOf = ({ cid }: Block): string => blockKey(cid);

export function openMemoryStorage() {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-storage-'));
  const disk = new Map<string, Uint8Array>();
  /** Tests may replace its functions. */
  const files: BlockFiles = {
    write: async (key, bytes) => void disk.set(key, bytes),
    read: async (key) => disk.get(key) as Uint8Array,
    remove: async (key) => void disk.delete(key),
    found: (key) => disk.get(key)?.length ?? null,
    sync: async () => undefined,
    async *keys() {
      yield* [...disk.keys()];
    },
  };
  const storage = openStorage({ diskFree: () => 1e12, files: () => files }, { dir });
  const { db, store, table } = storage;
  onTestFinished(() => {
    db.close();
    rmSync(dir, { recursive: true });
  });
  let lastGcLease = -100;

  function newGcLease(): number {
    lastGcLease -= 1;
    return lastGcLease;
  }

  async function hold(gcLease: number, blocks: readonly Block[]): Promise<void> {
    for (const block of blocks) await store.put(gcLease, keyOf(block), block.bytes);
    await store.flush(gcLease);
    await store.settle(gcLease);
  }

  /** Stores blocks that nothing needs. */
  async function litter(blocks: readonly Block[]): Promise<void> {
    await hold(-1, blocks);
    store.endGcLease(-1);
  }

  const verifiedBlocks = createVerifiedBlocks({ table, store, onLost: () => undefined });
  const queue = (root: Block) => present(table.ensure([`${root.cid}`], 0)[0], 'the pin');

  /** Stores the blocks, and completes the pin of the first. */
  async function pin(...blocks: [Block, ...Block[]]) {
    const row = queue(blocks[0]);
    await hold(row.id, blocks);
    await completeDag({ ...storage, verifiedBlocks }, row.id, blocks[0].cid);
    return row;
  }

  return {
    ...storage,
    files,
    disk,
    verifiedBlocks,
    newGcLease,
    hold,
    litter,
    queue,
    pin,
    onDisk: (blocks: readonly Block[]): boolean[] => blocks.map((one) => disk.has(keyOf(one))),
    rows: (name: string): number =>
      Number(db.sql.prepare(`SELECT count(*) n FROM ${name}`).get()?.n),
    contradictions: () => db.sql.prepare(contradictions).all(),
  };
}
