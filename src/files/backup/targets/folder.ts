/** A target in a folder. A file is written under a temporary name, synced, and then renamed. */
import { randomBytes } from 'node:crypto';
import { createReadStream, type Dirent, existsSync, statSync } from 'node:fs';
import {
  lchown,
  mkdir,
  readdir,
  readlink,
  realpath,
  rename,
  rm,
  rmdir,
  writeFile,
} from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { AgentError, isDiskFull, systemCode } from '#base/error.ts';
import { diskSpaceOf } from '#base/system/disk-space.ts';
import { syncPath } from '#base/system/durable-file.ts';
import { systemReason } from '#base/system-reason.ts';
import type { Target, TargetFile, Throttle } from './api.ts';

const readBytes = 1024 * 1024;

/** Whether this is an unfinished write, which a killed run may leave behind. */
export const isTempFile = (path: string): boolean => /\.[0-9a-f]{16}\.part$/.test(path);

/** Folders that a file system or a NAS keeps for itself, and that a user often can't read. */
const systemFolders = [
  /^(lost\+found|\.zfs|[#.]snapshots?|#recycle|@eaDir)$/,
  /^(System Volume Information|\$RECYCLE\.BIN)$/,
  /^\.(Trash.*|Spotlight-V100|fseventsd|TemporaryItems)$/,
];

/** A generation or one of its folders. No other link is followed, so a listing always ends. */
const linkableFolder = /^g\d+(\/\w+)?$/;

/** How a file system refuses a call that it lacks. */
const unsupportedCodes = ['EPERM', 'EACCES', 'ENOTSUP', 'ENOSYS', 'ENOTTY', 'EINVAL'];

/** For `catch`. */
function ignoreUnsupported(thrown: unknown): void {
  if (!unsupportedCodes.includes(systemCode(thrown))) throw thrown;
}

/** Some SMB and FUSE mounts can't sync a folder. */
const syncFolder = (folder: string): Promise<void> => syncPath(folder).catch(ignoreUnsupported);

export function createFolderTarget(root: string, throttle: Throttle): Target {
  function failure(cause: unknown, what: string): unknown {
    if (!(cause instanceof Error && 'syscall' in cause)) return cause;
    const isDenied = ['EACCES', 'EPERM', 'EROFS'].includes(systemCode(cause));
    const text = `${what}: ${systemReason(cause)}`;
    if (isDiskFull(cause))
      return new AgentError('disk-full', `the target ${root} is full: ${text}`, { cause });
    const code = isDenied ? 'forbidden' : 'unavailable';
    return new AgentError(code, `the target ${root}: ${text}`, { cause });
  }

  /** `seen` has the folders so far, by their real paths. */
  async function* filesIn(folder: string, seen: Map<string, string>): AsyncGenerator<TargetFile> {
    try {
      const real = await realpath(join(root, folder));
      // A prune would delete the files of the one as leftovers of the other.
      if (seen.has(real))
        throw new AgentError(
          'bad-request',
          `the target ${root}: ${seen.get(real) || '.'} and ${folder} are the same folder; ` +
            'give each its own',
        );
      seen.set(real, folder);
      for (const entry of await readdir(real, { withFileTypes: true }))
        if (!systemFolders.some((name) => name.test(entry.name)))
          yield* filesAt(join(folder, entry.name), entry, seen);
    } catch (cause) {
      if (systemCode(cause) !== 'ENOENT') throw failure(cause, `${folder || 'it'} can't be listed`);
    }
  }

  async function* filesAt(
    path: string,
    entry: Dirent,
    seen: Map<string, string>,
  ): AsyncGenerator<TargetFile> {
    const stats = statSync(join(root, path), { throwIfNoEntry: false });
    const isLinked = entry.isSymbolicLink() && linkableFolder.test(path);
    if (isLinked && stats === undefined)
      throw new AgentError(
        'unavailable',
        `the target ${root}: ${path} is a link to ${await readlink(join(root, path))}, which is ` +
          'not there; mount its disk, or remove the link if that is lost',
      );
    if (entry.isDirectory() || (isLinked && stats?.isDirectory())) yield* filesIn(path, seen);
    else if (stats !== undefined) yield { path, bytes: stats.size, writtenAtMs: stats.mtimeMs };
  }

  /** A nightly job may run as another user, who must still be able to use what root adds. */
  async function chownToTargetOwner(path: string): Promise<void> {
    const { uid, gid } = statSync(root);
    if (process.geteuid?.() !== 0 || uid === 0) return;
    // Some file systems have no owners, and an NFS server may refuse root.
    await lchown(path, uid, gid).catch(ignoreUnsupported);
  }

  /** Makes no folder above the target: a missing one is probably a disk that is not mounted. */
  async function makeFolder(folder: string): Promise<void> {
    if (existsSync(folder)) return;
    if (folder !== root) await makeFolder(dirname(folder));
    else if (!existsSync(dirname(root)))
      throw new AgentError(
        'unavailable',
        `the target ${root}: ${dirname(root)} is not there; mount its disk, or create it`,
      );
    await mkdir(folder, { recursive: true, mode: 0o700 });
    await chownToTargetOwner(folder);
    await syncFolder(dirname(folder));
  }

  async function freeBytesAt(folder: string): Promise<number | null> {
    try {
      const { totalBytes, freeBytes } = await diskSpaceOf(folder);
      // Some shares report no size at all.
      return totalBytes === 0 ? null : freeBytes;
    } catch (cause) {
      const isToBeMade = systemCode(cause) === 'ENOENT' && folder !== dirname(root);
      return isToBeMade ? freeBytesAt(dirname(folder)) : null;
    }
  }

  return {
    shown: root,
    list: () => filesIn('', new Map()),
    async *get(path, span) {
      const range = span && { start: span.offset, end: span.offset + span.length - 1 };
      try {
        yield* createReadStream(join(root, path), { ...range, highWaterMark: readBytes });
      } catch (cause) {
        const code = systemCode(cause);
        if (code === 'ENOENT') throw new AgentError('not-found', `${path} is missing`, { cause });
        if (code !== 'EIO') throw failure(cause, `${path} can't be read`);
        throw new AgentError('damaged', `${path} can't be read: ${systemReason(cause)}`, { cause });
      }
    },
    async put(path, open) {
      const file = join(root, path);
      const tempFile = `${file}.${randomBytes(8).toString('hex')}.part`;
      try {
        await makeFolder(dirname(file));
        await writeFile(tempFile, throttle(open()), { mode: 0o600, flag: 'wx', flush: true });
        await chownToTargetOwner(tempFile);
        await rename(tempFile, file);
        await syncFolder(dirname(file));
      } catch (cause) {
        await Promise.allSettled([rm(tempFile, { force: true })]);
        throw failure(cause, `${path} can't be written`);
      }
    },
    async remove(path) {
      await rm(join(root, path), { force: true }).catch((cause: unknown) => {
        throw failure(cause, `${path} can't be deleted`);
      });
      // Only an empty folder goes.
      for (let folder = dirname(path); folder !== '.'; folder = dirname(folder))
        await Promise.allSettled([rmdir(join(root, folder))]);
      return { isOnlyHidden: false };
    },
    freeBytes: (folder = '') => freeBytesAt(join(root, folder)),
    close: async () => undefined,
  };
}
