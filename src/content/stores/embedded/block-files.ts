/**
 * Stores block files in the layout of blockstore-fs: the last two letters of a name select the
 * folder. A write goes to a file in `blocks/tmp/`, on the same disk, which is fdatasynced and
 * renamed. The directory entry is durable only after `sync`. A semaphore limits concurrent disk
 * operations. Leftovers of crashed writes are removed at startup.
 */
import {
  closeSync,
  existsSync,
  fdatasync as fdatasyncCallback,
  fsync as fsyncCallback,
  mkdirSync,
  open as openCallback,
  openSync,
  read as readCallback,
  readSync,
  renameSync,
  rmSync,
  statSync,
  writeSync,
} from 'node:fs';
import { opendir, unlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { AgentError, systemCode } from '#base/error.ts';
import type { Allocate } from '#base/system/lent-buffers.ts';
import type { Semaphore } from '#base/system/semaphore.ts';
import type { BlockKey } from '../../ipld/cid-text.ts';
import { blockBytesMax } from '../block-source.ts';
import type { DatabaseCheck } from '../database-check.ts';
import { createDirectWrites } from './direct-writes.ts';

export const fdatasync: (fd: number) => Promise<void> = promisify(fdatasyncCallback);
const fsync = promisify(fsyncCallback);
const open = promisify(openCallback);
const readAt = promisify(readCallback);
const extension = '.data';
/** Up to this size, a read in the thread pool costs several times more than a blocking one. */
const smallBytesMax = 16 * 1024;
/**
 * Where a block begins in its buffer. glibc puts a large buffer 16 bytes into a page, and on some
 * AMD processors the kernel copies a cached file to that address at an eighth of its usual speed.
 */
const readOffset = 48;

/** Where the bytes of blocks are kept: in files, in files and rows, or in kubo. */
export interface BlockFiles {
  /** The block is durable only after `sync`. */
  write(key: BlockKey, bytes: Uint8Array): Promise<void>;
  /**
   * The whole block, even if its size is not `bytes`: the table may be what is wrong. Throws
   * `not-found` when there is no such block. It may use `allocate`.
   */
  read(key: BlockKey, bytes: number, allocate?: Allocate): Promise<Uint8Array>;
  remove(key: BlockKey): Promise<void>;
  /** Size of a block that is there already, or null. It is durable after `sync`. */
  found(key: BlockKey): number | null;
  /** Makes all finished writes durable. Calls must not overlap. */
  sync(): Promise<void>;
  /** Keys of all blocks, in no order. */
  keys(): AsyncIterable<BlockKey>;
  /** Says where a block of that size is or was, as the subject of a sentence. */
  placeOf?(key: BlockKey, bytes: number | null): string;
  /** Set if blocks are found through an index. */
  readonly check?: Omit<DatabaseCheck, 'close'>;
}

async function readWhole(fd: number, bytes: number, allocate?: Allocate): Promise<Uint8Array> {
  // Read one extra byte to detect a file that is longer than expected.
  const size = readOffset + bytes + 1;
  const buffer = new Uint8Array(
    allocate?.(size) ?? Buffer.allocUnsafeSlow(size).buffer,
    readOffset,
  );
  let filled = 0;
  while (filled < bytes) {
    const { bytesRead } = await readAt(fd, buffer, filled, buffer.length - filled, filled);
    if (bytesRead === 0) break;
    filled += bytesRead;
  }
  return buffer.subarray(0, filled);
}

function writeTemporary(path: string, bytes: Uint8Array): number {
  const fd = openSync(path, 'wx', 0o600);
  try {
    for (let done = 0; done < bytes.length;) done += writeSync(fd, bytes, done);
    return fd;
  } catch (thrown) {
    closeSync(fd);
    rmSync(path, { force: true });
    throw thrown;
  }
}

async function syncFolder(path: string): Promise<void> {
  const fd = openSync(path, 'r');
  await fsync(fd).finally(() => closeSync(fd));
}

function readSmall(path: string, bytes: number): Uint8Array {
  const fd = openSync(path, 'r');
  try {
    // Read one extra byte to detect a file that is longer than expected.
    const buffer = new Uint8Array(bytes + 1);
    return buffer.subarray(0, readSync(fd, buffer));
  } finally {
    closeSync(fd);
  }
}

export const blockFoldersOf = (dir: string): { blocks: string; temporary: string } => ({
  blocks: join(dir, 'blocks'),
  temporary: join(dir, 'blocks', 'tmp'),
});

export const blockFileOf = (dir: string, key: BlockKey): string =>
  join(dir, 'blocks', key.slice(-2), `${key}${extension}`);

export interface OwnBlockFiles extends BlockFiles {
  /** No later write is synced. It is for a folder that its maker syncs whole before it is used. */
  stopSyncing(): void;
}

export function createBlockFiles(
  deps: { lanes: Semaphore },
  options: { dir: string },
): OwnBlockFiles {
  const { blocks: folder, temporary } = blockFoldersOf(options.dir);
  const unsynced = new Set<string>();
  const writeDirect = createDirectWrites();
  let serial = 0;
  let isSyncing = true;
  rmSync(join(options.dir, 'tmp'), { recursive: true, force: true }); // of releases before 0.5
  rmSync(temporary, { recursive: true, force: true });
  mkdirSync(temporary, { recursive: true, mode: 0o700 });
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  unsynced.add(options.dir);

  const fileOf = (key: BlockKey): string => blockFileOf(options.dir, key);

  async function write(key: BlockKey, bytes: Uint8Array): Promise<void> {
    await deps.lanes.run(async () => {
      serial += 1;
      const from = join(temporary, String(serial));
      const fd = (await writeDirect(from, bytes)) ?? writeTemporary(from, bytes);
      try {
        if (isSyncing) await fdatasync(fd);
      } catch (thrown) {
        rmSync(from, { force: true });
        throw thrown;
      } finally {
        closeSync(fd);
      }
      const to = fileOf(key);
      const parent = dirname(to);
      if (!existsSync(parent)) {
        mkdirSync(parent, { recursive: true, mode: 0o700 });
        unsynced.add(folder);
      }
      renameSync(from, to);
      unsynced.add(parent);
    });
  }

  function readAbout(path: string, bytes: number, allocate?: Allocate) {
    if (bytes <= smallBytesMax) return readSmall(path, bytes);
    return deps.lanes.run(async () => {
      const fd = await open(path, 'r');
      return readWhole(fd, bytes, allocate).finally(() => closeSync(fd));
    });
  }

  async function read(key: BlockKey, bytes: number, allocate?: Allocate): Promise<Uint8Array> {
    const path = fileOf(key);
    try {
      const found = await readAbout(path, Math.min(bytes, blockBytesMax), allocate);
      return found.length > bytes ? await readAbout(path, blockBytesMax) : found;
    } catch (thrown) {
      if (systemCode(thrown) !== 'ENOENT') throw thrown;
      throw new AgentError('not-found', `block ${key} has no file`, { cause: thrown });
    }
  }

  async function remove(key: BlockKey): Promise<void> {
    await deps.lanes.run(() =>
      unlink(fileOf(key)).catch((thrown: unknown) => {
        if (systemCode(thrown) !== 'ENOENT') throw thrown; // gone already: what we wanted
      }),
    );
  }

  function found(key: BlockKey): number | null {
    const path = fileOf(key);
    const stat = statSync(path, { throwIfNoEntry: false });
    if (!stat?.isFile()) return null; // the file is not in the folder that its name selects
    unsynced.add(dirname(path)).add(folder);
    return stat.size;
  }

  async function sync(): Promise<void> {
    const paths = isSyncing ? [...unsynced] : [];
    unsynced.clear();
    try {
      await Promise.all(paths.map((path) => deps.lanes.run(() => syncFolder(path))));
    } catch (thrown) {
      // A folder that was deleted would fail every later call.
      for (const path of paths) if (existsSync(path)) unsynced.add(path);
      throw thrown;
    }
  }

  async function* keys(): AsyncIterable<BlockKey> {
    for await (const shard of await opendir(folder)) {
      if (!shard.isDirectory()) continue;
      for await (const file of await opendir(join(folder, shard.name)))
        if (file.name.endsWith(extension)) yield file.name.slice(0, -extension.length);
    }
  }

  function stopSyncing(): void {
    isSyncing = false;
  }

  return { write, read, remove, found, sync, keys, stopSyncing };
}
