/**
 * The file system operations that the log store needs, as an interface. Tests substitute a disk
 * that loses unsynced writes at any point. Nothing is durable before `sync` (contents) or `syncDir`
 * (names), and the store never assumes otherwise.
 */
import { type BigIntStats, constants, promises as fs, fstatSync, statSync, write } from 'node:fs';
import { platform } from 'node:os';
import { dirname, resolve } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import type { Ms } from '#base/brand.ts';
import { AgentError, errorText, isDiskFull, systemCode } from '#base/error.ts';
import { isOnLocalDisk } from '#base/system/disk-space.ts';
import { freeBuffer } from '#base/system/free-buffer.ts';

export interface DiskFile {
  /** Writes all of `bytes` at `position`. */
  write(bytes: Uint8Array, position: number): Promise<void>;
  /** The file's bytes and length are durable when it resolves. */
  sync(): Promise<void>;
  truncate(bytes: number): Promise<void>;
  /** Whether `path` names this file, and not another one or none. */
  isAt(path: string): Promise<boolean>;
  /** The same without the thread pool. Only files on a local disk have it, where it can't block. */
  readonly isAtSync?: (path: string) => boolean;
  close(): Promise<void>;
}

export interface Disk {
  /** An existing file, for writing; `through`: a write is durable when it resolves. */
  open(path: string, how?: 'through'): Promise<DiskFile>;
  /** A new or emptied file, for writing. */
  create(path: string): Promise<DiskFile>;
  /** The whole file, or null if there is none; throws `damaged` where the disk can't give it. */
  read(path: string): Promise<Buffer | null>;
  /** Frees a buffer that `read` returned; it must not be used afterwards. */
  free?(bytes: Buffer): void;
  list(dir: string): Promise<string[]>;
  makeDir(dir: string): Promise<void>;
  rename(from: string, to: string): Promise<void>;
  /** False if there was no such file. */
  remove(path: string): Promise<boolean>;
  /** Creations, renames and removals in `dir` are durable when it resolves. */
  syncDir(dir: string): Promise<void>;
}

/** Treats an unreadable file as empty, so that it counts as damaged and is restored from a copy. */
export async function readOrEmpty(disk: Disk, path: string): Promise<Buffer | null> {
  try {
    return await disk.read(path);
  } catch (thrown) {
    if (thrown instanceof AgentError && thrown.code === 'damaged') return Buffer.alloc(0);
    throw thrown;
  }
}

/** Below this the next segment may not fit, and a failed log write is permanent. */
export const diskFreeBytesMin = 64 * 1024 * 1024;

/** What a failed disk operation means to the caller: a full disk has its own code. */
export function diskError(thrown: unknown, what: string): AgentError {
  if (thrown instanceof AgentError) return thrown;
  const code = isDiskFull(thrown) ? 'disk-full' : 'internal';
  return new AgentError(code, `${what}: ${errorText(thrown)}`, { cause: thrown });
}

const openAgainMs: Ms = 50;
const openMsMax: Ms = 120_000;

/**
 * Opens a file, and retries while the process is out of file descriptors (clients may hold them all
 * as connections). That condition is temporary and no disk fault, whereas a failed log write needs
 * a restart.
 */
async function openFile(path: string, flags: number, mode?: number): Promise<fs.FileHandle> {
  const endMs = performance.now() + openMsMax;
  for (;;) {
    try {
      return await fs.open(path, flags, mode);
    } catch (thrown) {
      const passes = ['EMFILE', 'ENFILE'].includes(systemCode(thrown));
      if (!passes || performance.now() >= endMs) throw thrown;
    }
    await wait(openAgainMs);
  }
}

/** Runs `work`; an error whose system code is `code` becomes `otherwise`. */
async function unless<T>(code: string, otherwise: T, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (thrown) {
    if (systemCode(thrown) === code) return otherwise;
    throw thrown;
  }
}

/** Takes fewer steps than the handle's own `write`, but does not keep the file from closing. */
function writeAll(fd: number, bytes: Uint8Array, position: number): Promise<void> {
  return new Promise((resolve, reject) => {
    const writeFrom = (done: number): void =>
      write(fd, bytes, done, bytes.length - done, position + done, (error, count) => {
        if (error !== null) reject(error);
        else if (done + count < bytes.length) writeFrom(done + count);
        else resolve();
      });
    writeFrom(0);
  });
}

const exact = { bigint: true } as const;

const isSameFile = (own: BigIntStats, named: BigIntStats | undefined): boolean =>
  own.dev === named?.dev && own.ino === named.ino;

function syncCheckOf(handle: fs.FileHandle): (path: string) => boolean {
  const own = fstatSync(handle.fd, exact);
  return (path) => isSameFile(own, statSync(path, { ...exact, throwIfNoEntry: false }));
}

function fileOf(handle: fs.FileHandle): DiskFile {
  /** Which file this is never changes while it is open. */
  let own: BigIntStats | null = null;
  return {
    write: async (bytes, position) => {
      let done = 0;
      while (done < bytes.length) {
        const left = bytes.length - done;
        const { bytesWritten } = await handle.write(bytes, done, left, position + done);
        done += bytesWritten;
      }
    },
    sync: () => handle.datasync(),
    truncate: (bytes) => handle.truncate(bytes),
    isAt: (path) =>
      unless('ENOENT', false, async () => {
        own ??= await handle.stat(exact);
        // Even the lookup of a cached path can block, on a mount that hangs.
        return isSameFile(own, await fs.stat(path, exact));
      }),
    close: () => handle.close(),
  };
}

/**
 * Makes every write durable. It uses O_DSYNC where that is as strong as a sync, which takes one
 * thread-pool call instead of two.
 */
function throughOf(handle: fs.FileHandle, bySystem: boolean, isLocal: boolean): DiskFile {
  const file = fileOf(handle);
  if (bySystem)
    return {
      ...file,
      write: (bytes, position) => writeAll(handle.fd, bytes, position),
      ...(isLocal && { isAtSync: syncCheckOf(handle) }),
    };
  return {
    ...file,
    write: async (bytes, position) => {
      await file.write(bytes, position);
      await file.sync();
    },
  };
}

/** Into one buffer of the file's size, where `readFile` would hold it twice for a moment. */
async function readWhole(path: string): Promise<Buffer> {
  const handle = await openFile(path, constants.O_RDONLY);
  try {
    const bytes = Buffer.allocUnsafe((await handle.stat()).size);
    let done = 0;
    while (done < bytes.length) {
      const { bytesRead } = await handle.read(bytes, done, bytes.length - done, done);
      if (bytesRead === 0) break;
      done += bytesRead;
    }
    return bytes.subarray(0, done);
  } finally {
    await handle.close();
  }
}

/** The operating system's file system. */
export function createDisk(): Disk {
  const { O_CREAT, O_TRUNC, O_RDWR, O_DSYNC } = constants;
  return {
    open: async (path, how) => {
      if (how !== 'through') return fileOf(await openFile(path, O_RDWR));
      const bySystem = platform() === 'linux';
      const isLocal = await isOnLocalDisk(dirname(path));
      const handle = await openFile(path, bySystem ? O_RDWR | O_DSYNC : O_RDWR);
      return throughOf(handle, bySystem, isLocal);
    },
    create: async (path) => fileOf(await openFile(path, O_RDWR | O_CREAT | O_TRUNC, 0o600)),
    read: async (path) => {
      try {
        return await unless<Buffer | null>('ENOENT', null, () => readWhole(path));
      } catch (cause) {
        if (systemCode(cause) !== 'EIO') throw cause;
        throw new AgentError('damaged', `${path}: the disk can't read it`, { cause });
      }
    },
    // A segment is megabytes large, and an idle process would not collect it for minutes.
    free: freeBuffer,
    list: (dir) => fs.readdir(dir),
    makeDir: async (dir) => {
      const made = await fs.mkdir(dir, { recursive: true, mode: 0o700 });
      // The name of every new folder is durable, and that of `dir` in any case.
      const top = dirname(made ?? dir);
      for (let parent = dirname(resolve(dir)); ; parent = dirname(parent)) {
        await syncFolder(parent);
        if (parent === resolve(top) || parent === dirname(parent)) break;
      }
    },
    rename: (from, to) => fs.rename(from, to),
    remove: (path) => unless('ENOENT', false, () => fs.unlink(path).then(() => true)),
    syncDir: syncFolder,
  };
}

async function syncFolder(dir: string): Promise<void> {
  const handle = await openFile(dir, constants.O_RDONLY);
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}
