/**
 * The bytes of the embedded store: small blocks are rows, and large ones are files. A small block
 * is a file if a release up to 0.2.0 wrote it. It is read where it is, and never moved. If a
 * block is in both places, the row counts.
 */
import { existsSync, readdirSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { isExhaustion } from '#base/error.ts';
import type { Allocate } from '#base/system/lent-buffers.ts';
import { createSemaphore } from '#base/system/semaphore.ts';
import type { BlockKey } from '../../ipld/cid-text.ts';
import {
  blockFileOf,
  blockFoldersOf,
  createBlockFiles,
  type OwnBlockFiles,
} from './block-files.ts';
import { type BlockRows, rowBytesMax, rowFileOf } from './block-rows.ts';

/** Half of libuv's threads (cli/main.ts), so that the consensus log never waits for one. */
const diskLanesMax = Math.ceil(Math.min(16, Number(process.env.UV_THREADPOOL_SIZE) || 4) / 2);
const samples = 16;

export interface LocalBlocks extends OwnBlockFiles {
  readonly readRows: BlockRows['readMany'];
  sizeOf(key: BlockKey): number | null;
  placeOf(key: BlockKey, bytes: number | null): string;
  /** Describes a loss of many blocks since the store was opened, or returns null. */
  findDamage(): string | null;
  close(): void;
}

/** A file that can't be reached is not there. */
function sizeOfFile(path: string): number | null {
  try {
    return statSync(path, { throwIfNoEntry: false })?.size ?? null;
  } catch (thrown) {
    if (isExhaustion(thrown)) throw thrown;
    return null;
  }
}

export function createLocalBlocks(rows: BlockRows, dir: string): LocalBlocks {
  const files = createBlockFiles({ lanes: createSemaphore(diskLanesMax) }, { dir });
  const { blocks } = blockFoldersOf(dir);
  /** The subfolders of block files. The store never removes one. */
  const shards = new Set(
    readdirSync(blocks)
      .filter((name) => name.length === 2)
      .map((name) => join(blocks, name)),
  );

  const hasRow = (key: BlockKey): boolean => rows.sizeOf(key) !== null;

  async function writeFile(key: BlockKey, bytes: Uint8Array): Promise<void> {
    await files.write(key, bytes);
    shards.add(dirname(blockFileOf(dir, key)));
  }

  async function remove(key: BlockKey): Promise<void> {
    const hasFile = existsSync(blockFileOf(dir, key));
    await Promise.all([hasRow(key) && rows.remove(key), hasFile && files.remove(key)]);
  }

  async function read(key: BlockKey, bytes: number, allocate?: Allocate): Promise<Uint8Array> {
    if (bytes <= rowBytesMax) return rows.read(key) ?? files.read(key, bytes, allocate);
    return files.read(key, bytes, allocate).catch((thrown: unknown) => {
      const row = rows.read(key); // the table may have the wrong size
      if (row === null) throw thrown;
      return row;
    });
  }

  function placeOf(key: BlockKey, bytes: number | null): string {
    const file = blockFileOf(dir, key);
    if (bytes === null) return `block ${key} in ${blocks}`;
    if (bytes > rowBytesMax || existsSync(file)) return file;
    return `a block in ${rowFileOf(dir)}`;
  }

  /** Files come first: on a full disk, removing them makes the room that removing rows needs. */
  async function* keys(): AsyncGenerator<BlockKey> {
    for await (const key of files.keys()) if (!hasRow(key)) yield key;
    yield* rows.keys();
  }

  function findDeletedShard(): string | null {
    const all = [...shards];
    const from = Math.floor(Math.random() * all.length);
    const sample = [...all.slice(from), ...all.slice(0, from)].slice(0, samples);
    const missing = sample.find((shard) => !existsSync(shard));
    return missing === undefined ? null : `${missing} was deleted`;
  }

  return {
    write: (key, bytes) =>
      bytes.length <= rowBytesMax ? rows.write(key, bytes) : writeFile(key, bytes),
    read,
    readRows: rows.readMany,
    remove,
    found: (key) => rows.sizeOf(key) ?? files.found(key),
    sync: async () => {
      // Both must end, because the next call may not overlap this one.
      const results = await Promise.allSettled([rows.sync(), files.sync()]);
      for (const result of results) if (result.status === 'rejected') throw result.reason;
    },
    stopSyncing: files.stopSyncing,
    keys,
    placeOf,
    check: rows.check,
    sizeOf: (key) => rows.sizeOf(key) ?? sizeOfFile(blockFileOf(dir, key)),
    findDamage: () => rows.findDamage() ?? findDeletedShard(),
    close: rows.close,
  };
}
