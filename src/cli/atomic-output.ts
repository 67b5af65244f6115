/**
 * Files and folders that get their name once they are whole. Until then they have one of their own,
 * since somebody else may make the same one, and they go when the work fails or a signal ends it.
 * What a kill or a power cut leaves goes with the next one.
 */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createWriteStream, statSync } from 'node:fs';
import { readdir, rm, utimes } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { withTempFiles } from '../system/temp-files.ts';

/** Whoever makes a draft touches it all the time: an older one is left over. */
const [touchMs, draftMsMax] = [60_000, 3_600_000];

/** Short enough for what follows it: a name has 255 bytes. */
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

/** Into a new file, closed also where this rejects: it can't come back once it is removed. */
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

/** `work` makes the draft and gives it its name, `path` or another one. */
export async function writeAtomically<T>(
  path: string,
  work: (draft: string) => Promise<T>,
): Promise<T> {
  await removeLeft(path);
  const name = `${stemOf(path)}.${randomBytes(8).toString('hex')}.part`;
  const draft = join(dirname(path), name);
  const touch = setInterval(() => {
    // There is none before the first bytes have come, and none after it has got its name.
    utimes(draft, new Date(), new Date()).catch(() => undefined);
  }, touchMs);
  try {
    return await withTempFiles(draft, () => work(draft));
  } finally {
    clearInterval(touch);
  }
}
