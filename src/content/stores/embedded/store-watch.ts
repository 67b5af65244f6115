/**
 * Notices that the store was deleted or replaced while it is open, for example by `rm -rf` or by a
 * disk that was mounted late. The open table then describes files that are not there, or writes to
 * a file that nobody will read again. The cure is to open the store anew and compare it with its
 * blocks.
 */
import { AgentError } from '#base/error.ts';
import type { BlockKey } from '../../ipld/cid-text.ts';
import { createBlockLinks } from '../block-links.ts';
import type { ContentDb } from '../content-db.ts';
import { isLost, isLostSql, parentOfPin } from '../stored-states.ts';
import { blockFoldersOf } from './block-files.ts';
import { rowBytesMax } from './block-rows.ts';
import type { LocalBlocks } from './local-blocks.ts';
import { watchPaths } from './path-watch.ts';

const samples = 16;
const pageLimit = 2000;
const placesMax = 1000;

export interface StoreWatch {
  /** Throws `unavailable` once the store on the disk is not the one that is open. */
  check(): void;
  /** Like `check`, but reads no block, and so is cheap enough for every add. */
  checkOpenFiles(): void;
  close(): void;
}

/** `local`: null if the blocks are in kubo. */
export function watchStore(db: ContentDb, dir: string, local: LocalBlocks | null): StoreWatch {
  const folders = [dir, ...(local === null ? [] : Object.values(blockFoldersOf(dir)))];
  const paths = watchPaths(folders, [db.path, `${db.path}-wal`]);
  const findReplaced = (): string | null => db.damage() ?? paths.findReplaced();
  let gone: string | null = null;

  function throwIfGone(find: () => string | null): void {
    gone ??= find();
    if (gone !== null) throw new AgentError('unavailable', `${gone}; the store is being reopened`);
  }

  return {
    check: () => throwIfGone(() => findReplaced() ?? local?.findDamage() ?? null),
    checkOpenFiles: () => throwIfGone(findReplaced),
    close: paths.close,
  };
}

/**
 * A few blocks that the table lists as stored: random ones, and the newest small ones. Those are
 * missing if the file of rows was deleted or replaced by an older copy.
 */
function sampleKeys({ sql }: ContentDb): BlockKey[] {
  const lastId = Number(sql.prepare('SELECT max(id) AS id FROM blocks').get()?.id);
  const from = sql.prepare('SELECT key, bytes FROM blocks WHERE id >= ? LIMIT 1');
  const random = Array.from({ length: samples }, () => from.get(Math.ceil(Math.random() * lastId)));
  const newest = sql.prepare(
    `SELECT key, bytes FROM blocks WHERE bytes BETWEEN 0 AND ${rowBytesMax}
     ORDER BY id DESC LIMIT ${samples}`,
  );
  return [...random, ...newest.all()].flatMap((row) =>
    Number(row?.bytes) >= 0 ? `${row?.key}` : [],
  );
}

/** Whether a sample of the table's blocks has one that is missing. */
export const hasGap = (db: ContentDb, { sizeOf }: Pick<LocalBlocks, 'sizeOf'>): boolean =>
  sampleKeys(db).some((key) => sizeOf(key) === null);

/** The blocks that were found missing at a start. */
export interface LostBlocks {
  readonly count: number;
  /** Where the first missing blocks had been stored. */
  readonly places: ReadonlyMap<BlockKey, string>;
}

/**
 * Compares the table with the blocks, before the store uses it. With `isSuspect`, every missing
 * block is marked as lost and its pins are requeued. A lost block that is back counts as stored
 * again; its pins hash it when they complete.
 */
export function matchBlocks(
  db: ContentDb,
  { sizeOf, placeOf }: Pick<LocalBlocks, 'sizeOf' | 'placeOf'>,
  { isSuspect, nowMs }: { isSuspect: boolean; nowMs: number },
): LostBlocks {
  const { sql } = db;
  const page = sql.prepare(
    `SELECT id, key, bytes FROM blocks WHERE id > ? ${isSuspect ? '' : `AND ${isLostSql}`}
     ORDER BY id LIMIT ${pageLimit}`,
  );
  const setBytes = sql.prepare('UPDATE blocks SET bytes = ? WHERE id = ?');
  const requeue = sql.prepare(
    `UPDATE pins SET state = 'queued', since_ms = ?, next_try_ms = 0, last_error = ?
     WHERE +state = 'pinned' AND id = ?`,
  );
  const links = createBlockLinks(db);
  const places = new Map<BlockKey, string>();
  let count = 0;
  for (let after: number | undefined = 0; after !== undefined;) {
    const rows = page.all(after) as { id: number; key: BlockKey; bytes: number }[];
    db.together(() => {
      for (const { id, key, bytes } of rows) {
        const size = sizeOf(key);
        if ((size === null) === isLost({ bytes })) continue;
        setBytes.run(size ?? -1, id);
        for (const pin of links.breakAbove(key))
          if (requeue.run(nowMs, `damaged: block ${key} was gone`, pin).changes > 0)
            links.doubtBelow(parentOfPin(pin));
        if (size !== null) continue;
        count += 1;
        if (count <= placesMax) places.set(key, placeOf(key, bytes));
      }
    });
    after = rows.at(-1)?.id;
  }
  return { count, places };
}
