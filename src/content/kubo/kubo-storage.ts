/**
 * Opens the storage of the kubo and ipfs-cluster engines. It is the embedded engine's block table
 * and pin table, with the bytes in kubo, so everything above it is the same for all engines.
 *
 * Invariant: a pin becomes `pinned` in the table only after kubo has pinned it.
 */
import { join } from 'node:path';
import { present } from '../../base/assert.ts';
import type { CidText } from '../../base/brand.ts';
import { AgentError } from '../../base/error.ts';
import { type BlockKey, cidText, parseCid } from '../cid-text.ts';
import { createClusterKeeper } from '../cluster/cluster-keeper.ts';
import type { BlockStore } from '../embedded/block-store.ts';
import { openStorage, reserveOf, type StorageDeps } from '../embedded/content-storage.ts';
import type { Shortcuts } from '../embedded/dag-fetch.ts';
import type { PinTable } from '../embedded/pin-table.ts';
import type { EmbeddedOptions } from '../embedded/worker-protocol.ts';
import { isInStore } from '../sources/block-source.ts';
import type { KuboApi } from './kubo-api.ts';
import { createKuboBlocks, type KuboBlocks } from './kubo-blocks.ts';
import { type KuboOptions, kuboFolder } from './kubo-link.ts';
import { createKuboPull } from './kubo-pull.ts';
import { createPinKeeper } from './pin-keeper.ts';

/** kubo's garbage is not collected this soon after a write. Its pin may still be incomplete. */
const quietMs = 10_000;
const endedMax = 1024;
/** Further ones wait for the scrub. */
const unhashedMax = 100_000;
const adoptedMax = 1024;

export type KuboStorage = ReturnType<typeof openKuboStorage>;

export function openKuboStorage(
  { kubo, ...deps }: StorageDeps & { readonly kubo: KuboApi },
  options: EmbeddedOptions,
  { engine, pinName }: KuboOptions,
) {
  const keeper = (engine === 'ipfs-cluster' ? createClusterKeeper : createPinKeeper)(kubo, pinName);
  /** Free bytes at the last measurement, less what was written since; null: not measured. */
  let freeBytes: number | null = null;
  let made: KuboBlocks | undefined;
  const inner = openStorage(
    {
      diskFree: deps.diskFree ?? (() => freeBytes ?? 0),
      files: (db) => {
        made = createKuboBlocks(kubo, db);
        return made;
      },
    },
    { ...options, dir: join(options.dir, kuboFolder) },
  );
  const blocks = present(made, "kubo's blocks");
  const cidOf = inner.db.sql.prepare('SELECT cid FROM pins WHERE id = ?');
  const exported = inner.db.sql.prepare('SELECT 1 FROM holds WHERE holder < 0 LIMIT 1');
  /** The holders that have blocks in kubo but no pin yet, and when each last wrote. */
  const writers = new Map<number, number>();
  /** Recent adds that have ended. The last writes of a failed one may still arrive. */
  const ended = new Set<number>();
  /** Pins whose leaves were in kubo before, and have not been hashed since. */
  const unhashed = new Set<CidText>();
  let adopted = 0;

  async function measure(): Promise<void> {
    const { diskFree, belowLimit } = await kubo.space();
    freeBytes = Math.min(diskFree, belowLimit + reserveOf(options));
  }

  async function adopt(holder: number, key: BlockKey, bytes: number): Promise<void> {
    inner.store.hold(holder, key);
    if (!blocks.whileFound(key, bytes, () => inner.store.adopt(holder, key))) return;
    adopted += 1;
    if (adopted % adoptedMax === 0) await inner.store.flush(holder);
  }

  const bytesFree = (): number =>
    kubo.link().state === 'up' && freeBytes !== null ? inner.store.bytesFree() : 0;
  const pulls = createKuboPull({ kubo, keeper, pinName, bytesFree, adopt });

  const put: BlockStore['put'] = async (holder, key, bytes) => {
    kubo.assertUp();
    if (freeBytes === null) await measure();
    if (ended.has(holder)) return;
    writers.set(holder, performance.now());
    const { storeBytesMax = null } = options;
    const fits = inner.store.totals().bytes + bytes.length <= (storeBytesMax ?? Infinity);
    if (fits && isInStore(bytes)) return adopt(holder, key, bytes.length);
    const isNew = !inner.store.has(key);
    await inner.store.put(holder, key, bytes);
    if (isNew && freeBytes !== null) freeBytes -= bytes.length;
  };

  const store: BlockStore & Shortcuts = {
    ...inner.store,
    isLeaf: pulls.isLeaf,
    pull: async (root, how) => {
      const isWhole = await pulls.pull(root, how);
      if (isWhole && !how.isLocal && freeBytes !== null) freeBytes -= how.bytesTotal;
      if (isWhole && how.isLocal && unhashed.size < unhashedMax) unhashed.add(cidText(root));
      return isWhole;
    },
    put,
    hold: (holder, key) => {
      if (!ended.has(holder)) inner.store.hold(holder, key);
    },
    ensureSpace: (bytes) => {
      kubo.assertUp();
      if (freeBytes !== null) inner.store.ensureSpace(bytes);
    },
    bytesFree,
    forget: async (key) => {
      await blocks.evictCorrupt(key);
      await inner.store.forget(key);
    },
    release: (holder) => {
      if (ended.size >= endedMax) ended.clear();
      if (holder < 0) ended.add(holder);
      writers.delete(holder);
      pulls.forget(holder);
      inner.store.release(holder);
    },
  };

  const table: PinTable = {
    ...inner.table,
    complete: async (id, ...rest) => {
      const row = cidOf.get(id) as { cid: string } | undefined;
      if (row === undefined) throw new AgentError('not-found', 'the pin was removed meanwhile');
      writers.set(id, Infinity);
      await keeper.keep(parseCid(row.cid, 'cid')).finally(() => writers.delete(id));
      await inner.table.complete(id, ...rest);
    },
  };

  /** Frees the space of removed copies, unless that could take the blocks of unfinished work. */
  async function sweep(): Promise<void> {
    const link = kubo.link();
    if (link.state !== 'up' || !link.ownsRepo || exported.get() !== undefined) return;
    const sinceMs = performance.now() - quietMs;
    // Adds have negative holders. Unlike a pin, an add can't fetch its blocks again.
    if ([...writers].some(([holder, atMs]) => holder < 0 || atMs > sinceMs)) return;
    await blocks.sweep();
  }

  return { ...inner, store, table, keeper, unhashed, measure, sweep };
}
