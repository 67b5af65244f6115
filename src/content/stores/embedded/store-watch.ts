/**
 * Notices that the store was deleted or replaced while it is open, for example by `rm -rf` or by a
 * disk that was mounted late. The open table then describes files that are not there, or writes to
 * a file that nobody will read again. The cure is to open the store anew and compare it with its
 * block files.
 */
import { closeSync, existsSync, openSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { AgentError } from '../../../base/error.ts';
import type { BlockKey } from '../../formats/cid-text.ts';
import type { ContentDb } from '../content-db.ts';
import { blockFileOf, blockFoldersOf } from './block-files.ts';

const samples = 16;
const pageLimit = 2000;

export interface StoreWatch {
  /** Throws `unavailable` once the store on the disk is not the one that is open. */
  check(): void;
  /** The same without a look at any block file, cheap enough for every add. */
  checkOpenFiles(): void;
  close(): void;
}

/** The files of a few random blocks that the table lists as stored. */
function sampleFiles({ sql }: ContentDb, dir: string): string[] {
  const lastId = Number(sql.prepare('SELECT max(id) AS id FROM blocks').get()?.id);
  const from = sql.prepare('SELECT key, bytes FROM blocks WHERE id >= ? LIMIT 1');
  const rows = Array.from({ length: samples }, () => from.get(Math.ceil(Math.random() * lastId)));
  return rows.flatMap((row) => (Number(row?.bytes) >= 0 ? blockFileOf(dir, `${row?.key}`) : []));
}

function identityOf(path: string): string | null {
  const stat = statSync(path, { bigint: true, throwIfNoEntry: false });
  return stat === undefined ? null : `${stat.dev}:${stat.ino}`;
}

/** `hasFiles`: the blocks are files in `dir`, and not in kubo. */
export function watchStore(db: ContentDb, dir: string, hasFiles: boolean): StoreWatch {
  const folders = [dir, ...(hasFiles ? Object.values(blockFoldersOf(dir)) : [])];
  // While a folder is open, a new one cannot get its inode number. SQLite holds its own files.
  const held = folders.map((folder) => openSync(folder, 'r'));
  const table = db.sql.location() ?? '';
  const opened = [...folders, table, `${table}-wal`].map((path) => ({
    path,
    id: identityOf(path),
  }));
  let gone: string | null = null;

  function findReplaced(): string | null {
    for (const { path, id } of opened) {
      const now = identityOf(path);
      if (now === id) continue;
      const kind = folders.includes(path) ? 'folder' : 'file';
      return `${path} was ${now === null ? 'deleted' : `replaced by another ${kind}`}`;
    }
    return null;
  }

  function findEmptied(): string | null {
    // The store never removes the subfolders of `blocks`.
    const subfolders = hasFiles ? sampleFiles(db, dir).map(dirname) : [];
    const missing = subfolders.find((folder) => !existsSync(folder));
    return missing === undefined ? null : `${missing} was deleted`;
  }

  function throwIfGone(find: () => string | null): void {
    gone ??= find();
    if (gone !== null) throw new AgentError('unavailable', `${gone}; the store is being reopened`);
  }

  return {
    check: () => throwIfGone(() => findReplaced() ?? findEmptied()),
    checkOpenFiles: () => throwIfGone(findReplaced),
    close: () => {
      for (const fd of held.splice(0)) closeSync(fd);
    },
  };
}

/**
 * Compares the table with the block files, before the store uses it. If a sample of the files has a
 * gap, every block without a file is marked as lost and its pins are requeued. A lost block whose
 * file is back counts as stored again; its pins hash it when they complete. Returns the number of
 * blocks that were newly lost.
 */
export function matchFiles(db: ContentDb, dir: string, nowMs: number): number {
  const { sql } = db;
  const hasGap = sampleFiles(db, dir).some((file) => !existsSync(file));
  const page = sql.prepare(
    `SELECT id, key, bytes FROM blocks WHERE id > ? ${hasGap ? '' : 'AND bytes < 0'}
     ORDER BY id LIMIT ${pageLimit}`,
  );
  const setBytes = sql.prepare('UPDATE blocks SET bytes = ? WHERE id = ?');
  const requeue = sql.prepare(
    `UPDATE pins SET state = 'queued', since_ms = ?, next_try_ms = 0, last_error = ?
     WHERE +state = 'pinned' AND id IN (SELECT pin FROM pin_blocks WHERE block = ?)`,
  );
  let lost = 0;
  for (let after: number | undefined = 0; after !== undefined; ) {
    const rows = page.all(after) as { id: number; key: BlockKey; bytes: number }[];
    db.together(() => {
      for (const { id, key, bytes } of rows) {
        const size = statSync(blockFileOf(dir, key), { throwIfNoEntry: false })?.size;
        if ((size === undefined) === bytes < 0) continue;
        setBytes.run(size ?? -1, id);
        requeue.run(nowMs, `damaged: the file of block ${key} was gone`, id);
        if (size === undefined) lost += 1;
      }
    });
    after = rows.at(-1)?.id;
  }
  return lost;
}
