/**
 * Atomic output for files and folders. Each is written under a unique temporary name and renamed
 * when complete. The temporary is removed on failure or on a signal; one left by a kill or a power
 * cut is removed by a later write.
 */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createWriteStream, statSync } from 'node:fs';
import { readdir, rm, utimes } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { systemCode } from '#base/error.ts';
import { withTempFiles } from '#base/system/temp-files.ts';
import { systemReason } from '#base/system-reason.ts';
import { ExitError } from './exit-code.ts';

/** A running write touches its temporary regularly, so an older one is a leftover. */
const [touchMs, draftMsMax] = [60_000, 3_600_000];

/** Leaves space for the suffix: a file name has at most 255 bytes. */
const stemOf = (path: string): string => basename(path).slice(0, 50);

async function removeLeft(path: string): Promise<void> {
  const [folder, prefix] = [dirname(path), `${stemOf(path)}.`];
  for (const name of await readdir(folder)) {
    if (!name.startsWith(prefix) || !/\.[0-9a-f]{16}\.part$/.test(name)) continue;
    const draft = join(folder, name);
    const touchedMs = statSync(draft, { throwIfNoEntry: false })?.mtimeMs ?? 0;
    if (Date.now() - touchedMs > draftMsMax) await rm(draft, { recursive: true, force: true });
  }
}

/** Writes a new file. It is closed even on failure, so it cannot reappear after its removal. */
export async function intoFile(
  path: string,
  source: AsyncIterable<Uint8Array>,
  mode = 0o666,
): Promise<void> {
  const file = createWriteStream(path, { flags: 'wx', mode });
  try {
    await pipeline(source, file);
  } finally {
    if (!file.closed) await once(file, 'close');
  }
}

/** A system error names the temporary, which the user has never seen. */
function unwritable(path: string, cause: unknown): unknown {
  if (!(cause instanceof Error && 'syscall' in cause)) return cause;
  return new ExitError('failure', `${path} can't be written: ${systemReason(cause)}`, { cause });
}

/** `work` creates the temporary and renames it, to `path` or to another name. */
export async function writeAtomically<T>(
  path: string,
  work: (draft: string) => Promise<T>,
): Promise<T> {
  await removeLeft(path).catch((cause: unknown) => {
    if (systemCode(cause) !== 'ENOENT') throw unwritable(path, cause);
    throw new ExitError('not found', `the folder ${dirname(path)} is not there; create it first`);
  });
  const name = `${stemOf(path)}.${randomBytes(8).toString('hex')}.part`;
  const draft = join(dirname(path), name);
  const touch = setInterval(() => {
    // The temporary does not exist before the first bytes, nor after the rename.
    utimes(draft, new Date(), new Date()).catch(() => undefined);
  }, touchMs);
  try {
    return await withTempFiles(draft, () => work(draft));
  } catch (cause) {
    throw unwritable(path, cause);
  } finally {
    clearInterval(touch);
  }
}
