/** A target in a folder. A file is written under a temporary name, synced, and then renamed. */
import { randomBytes } from 'node:crypto';
import { createReadStream, existsSync, statSync } from 'node:fs';
import { lchown, mkdir, readdir, rename, rm, rmdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { AgentError, isDiskFull, systemCode } from '../../base/error.ts';
import { systemReason } from '../../base/system-reason.ts';
import { diskSpaceOf } from '../../system/disk-space.ts';
import { syncPath } from '../../system/durable-file.ts';
import type { Target, TargetFile, Throttle } from './api.ts';

const readBytes = 1024 * 1024;

/** What a killed run may leave behind. */
export const isDraft = (path: string): boolean => /\.[0-9a-f]{16}\.part$/.test(path);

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

  async function* filesIn(folder: string): AsyncGenerator<TargetFile> {
    const entries = await readdir(join(root, folder), { withFileTypes: true }).catch((cause) => {
      if (systemCode(cause) === 'ENOENT') return [];
      throw failure(cause, `${folder || 'it'} can't be listed`);
    });
    for (const entry of entries) {
      const path = join(folder, entry.name);
      if (entry.name === 'lost+found') continue;
      const stats = statSync(join(root, path), { throwIfNoEntry: false });
      if (entry.isDirectory()) yield* filesIn(path);
      else if (stats !== undefined) yield { path, bytes: stats.size };
    }
  }

  /** A nightly job may run as another user, who must still be able to use what root adds. */
  async function handOver(path: string): Promise<void> {
    const { uid, gid } = statSync(root);
    if (process.geteuid?.() !== 0 || uid === 0) return;
    await lchown(path, uid, gid).catch((cause: unknown) => {
      // Some file systems have no owners, and an NFS server may refuse root.
      if (!['EPERM', 'ENOTSUP', 'EINVAL'].includes(systemCode(cause))) throw cause;
    });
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
    await handOver(folder);
    await syncPath(dirname(folder));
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
    list: () => filesIn(''),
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
      const draft = `${file}.${randomBytes(8).toString('hex')}.part`;
      try {
        await makeFolder(dirname(file));
        await writeFile(draft, throttle(open()), { mode: 0o600, flag: 'wx', flush: true });
        await handOver(draft);
        await rename(draft, file);
        await syncPath(dirname(file));
      } catch (cause) {
        await Promise.allSettled([rm(draft, { force: true })]);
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
