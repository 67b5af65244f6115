/**
 * Gives a row to each stored block that the table lacks, from its name and size. Readers verify its
 * hash later. A missing row never makes a block garbage: the table may have lost it, and the block
 * may be the only copy.
 *
 * If the table is known to be new or outdated, this happens at startup. The pins must be walked
 * again to learn which blocks they need, so all orphans are held, across restarts, until the pin
 * table ends their GC lease (see `orphansGcLease`) or no pin has listed them for a week.
 *
 * Otherwise it happens before the first collection, and once a day. Such orphans are mostly left by
 * a crash. They are not held, but the holder pins those that the catalog wants before it collects.
 */
import type { Ms } from '#base/brand.ts';
import type { BlockKey } from '../ipld/cid-text.ts';
import type { BlockStore } from '../stores/block-store.ts';
import type { ContentDb } from '../stores/content-db.ts';
import type { BlockFiles } from '../stores/embedded/block-files.ts';
import type { Generation } from '../stores/generation.ts';
import { orphansGcLease } from '../stores/stored-states.ts';

const batchMax = 1000;
const unlistedMsMax: Ms = 7 * 86_400_000;
/** Minimum uptime before a release, because a wrong clock at startup may skip the week. */
const upMsMin: Ms = 3_600_000;

export interface OrphanDeps {
  readonly db: ContentDb;
  readonly store: BlockStore;
  readonly files: Pick<BlockFiles, 'keys'>;
  readonly generation: Generation;
  readonly nowMs: Ms;
}

/** Indexes the orphans under this GC lease, and returns their number. */
export async function indexOrphans(
  { store, files, signal }: Pick<OrphanDeps, 'store' | 'files'> & { readonly signal?: AbortSignal },
  gcLease: number,
): Promise<number> {
  let found = 0;
  const page: BlockKey[] = [];

  async function indexPage(): Promise<void> {
    for (const key of store.unlisted(page.splice(0))) if (store.adopt(gcLease, key)) found += 1;
    await store.flush(gcLease);
  }

  for await (const key of files.keys()) {
    signal?.throwIfAborted();
    if (page.push(key) === batchMax) await indexPage();
  }
  await indexPage();
  return found;
}

/** Indexes and holds the orphans if the table is new or outdated, and returns their number. */
export async function adoptOrphans(deps: OrphanDeps): Promise<number> {
  const { db, generation } = deps;
  if (!generation.isBehind()) return 0;
  const found = await indexOrphans(deps, orphansGcLease);
  if (found > 0) noteFound(db, deps.nowMs);
  generation.caughtUp();
  return found;
}

function noteFound({ sql }: ContentDb, nowMs: Ms): void {
  sql.prepare('INSERT OR REPLACE INTO found (one, since_ms) VALUES (1, ?)').run(nowMs);
}

/** Releases the orphans for garbage collection once no pin has listed them for a week. */
export function endOrphansGcLease(db: ContentDb, { nowMs, upMs }: { nowMs: Ms; upMs: Ms }): void {
  const { sql } = db;
  const held = sql.prepare('SELECT 1 FROM holds WHERE holder = ? LIMIT 1').get(orphansGcLease);
  if (held === undefined) return;
  const noted = sql.prepare('SELECT since_ms FROM found').get() as { since_ms: Ms } | undefined;
  // Found by an earlier version, or the clock was set back: the week begins now.
  const isUnknown = noted === undefined || noted.since_ms > nowMs;
  if (isUnknown) noteFound(db, nowMs);
  if (isUnknown || nowMs - noted.since_ms < unlistedMsMax || upMs < upMsMin) return;
  const open = sql.prepare("SELECT 1 FROM pins WHERE state <> 'pinned' LIMIT 1").get();
  if (open === undefined) sql.prepare('DELETE FROM holds WHERE holder = ?').run(orphansGcLease);
}
