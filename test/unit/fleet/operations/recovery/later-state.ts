/** Logs and backups that hold a few commands more than the recorded ones. */
import { createReadStream, mkdtempSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { present } from '#base/assert.ts';
import { type Command, encodeEnvelope } from '#base/wire/cluster/command.ts';
import { type Entry, makeEntry } from '#base/wire/cluster/entry.ts';
import { encodeBackup, extractBackup } from '#cluster/log/backup-file.ts';
import { openCatalogStore } from '#cluster/log/catalog-store.ts';
import { sample } from './lacking-backup.ts';

const session = 'ab'.repeat(16);
const term = 9;

/** What follows the end of a log: a session of its own, then the commands. */
export function entriesAfter(
  end: Pick<Entry, 'index' | 'hash'>,
  epoch: string,
  commands: readonly Command[],
): Entry[] {
  let previousHash = end.hash;
  const opening: Command = { type: 'session.open', node: 'node-1' };
  return [opening, ...commands].map((command, seq) => {
    const data = encodeEnvelope({ v: 1, session, seq, atMs: 1, idempotency: null, command });
    const index = end.index + 1 + seq;
    const entry = makeEntry({ previousHash, epoch, index, term, kind: 'command', data });
    previousHash = entry.hash;
    return entry;
  });
}

/** The recorded backup, made after these commands; answers its file in `dir`. */
export async function backupAfter(dir: string, commands: readonly Command[]): Promise<string> {
  const work = mkdtempSync(join(dir, 'of-'));
  const { header, catalogPath } = await extractBackup(sample, work);
  const entries = entriesAfter(header.meta, header.epoch, commands);
  const { index, hash } = present(entries.at(-1), 'the last entry');
  const log = { startIndex: () => 0, lastIndex: () => index };
  const catalog = await openCatalogStore({ dir: join(work, 'catalog'), log });
  await catalog.install(catalogPath);
  await catalog.apply(entries);
  const { path } = await catalog.snapshot();
  await catalog.close();
  const meta = { ...header.meta, index, hash, term };
  const parts = { header: { ...header, meta }, catalog: createReadStream(path), blocks: null };
  const file = join(dir, 'later.backup');
  await writeFile(file, encodeBackup(parts));
  return file;
}
