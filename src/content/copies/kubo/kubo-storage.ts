/**
 * Opens the storage of the kubo and ipfs-cluster engines. It is the embedded engine's block table
 * and pin table, with the bytes in kubo, so everything above it is the same for all engines.
 *
 * Invariant: a pin becomes `pinned` in the table only after each of its blocks was read from kubo
 * and checked, kubo has pinned it, and its blocks are on the disk.
 */

import { join } from 'node:path';
import { present } from '#base/assert.ts';
import type { CidText } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { createMutex } from '#base/system/mutex.ts';
import { kuboFolder } from '#cluster/datadir/file-names.ts';
import { type BlockKey, cidOfKey, parseCid, wantedCid } from '../../ipld/cid-text.ts';
import { isInStore } from '../../stores/block-source.ts';
import type { BlockStore } from '../../stores/block-store.ts';
import type { KuboApi } from '../../stores/kubo/kubo-api.ts';
import {
  collectedError,
  createKuboBlocks,
  type KuboBlocks,
} from '../../stores/kubo/kubo-blocks.ts';
import { createKuboHolds } from '../../stores/kubo/kubo-holds.ts';
import { auditMsDefault, type KuboOptions } from '../../stores/kubo/kubo-link.ts';
import { createKuboSpace } from '../../stores/kubo/kubo-space.ts';
import { createKuboSweeper } from '../../stores/kubo/kubo-sweeper.ts';
import { createKuboSync } from '../../stores/kubo/kubo-sync.ts';
import { createClusterKeeper, createPinKeeper } from '../../stores/kubo/pin-keeper.ts';
import { createTableQueries, type KeyPages, keyPagesOf } from '../../stores/kubo/table-queries.ts';
import type { EmbeddedOptions } from '../../stores/options.ts';
import { gcLeaseKindOf, parentOfPin } from '../../stores/stored-states.ts';
import { openStorage, type StorageDeps } from '../content-storage.ts';
import { ownNodes } from '../copy-sizes.ts';
import type { Shortcuts } from '../dag-fetch.ts';
import type { PinTable } from '../pin-table.ts';
import { createBlockRepair } from './block-repair.ts';
import { keepStored } from './keep-stored.ts';
import { createKuboDamage, type KuboReports } from './kubo-damage.ts';
import { createKuboPull } from './kubo-pull.ts';
import { type Audit, auditPins } from './pin-audit.ts';
import { keysOfLostUserPins, wantedKeys } from './wanted-keys.ts';

const endedMax = 1024;
const adoptedMax = 1024;
/** When a pin with at most this many blocks is removed, all of them are held. */
const smallBlocksMax = 1000;

export type KuboStorage = ReturnType<typeof openKuboStorage>;

export function openKuboStorage(
  { kubo, ...deps }: StorageDeps & KuboReports & { readonly kubo: KuboApi },
  options: EmbeddedOptions,
  { engine, pinName, userPinsIn, auditMs = auditMsDefault }: KuboOptions,
) {
  const keeper = (engine === 'ipfs-cluster' ? createClusterKeeper : createPinKeeper)(kubo, pinName);
  const space = createKuboSpace(kubo);
  const disk = createKuboSync(kubo);
  let made: KuboBlocks | undefined;
  const inner = openStorage(
    {
      diskFree: deps.diskFree ?? space.diskFree,
      files: (db) => {
        made = createKuboBlocks({
          kubo,
          db,
          onCorrupt: (key, bytes): Promise<void> => {
            damage.onCorrupt(key);
            return repair(key, bytes);
          },
          onWritten: (key): void => damage.onIntact(key),
          onMissing: (key): Promise<void> => damage.onMissing(key),
        });
        return made;
      },
    },
    { ...options, dir: join(options.dir, kuboFolder) },
  );
  const blocks = present(made, "kubo's blocks");
  const queries = createTableQueries(inner.db, inner.links);
  /** Recent adds that have ended. The last writes of a failed one may still arrive. */
  const ended = new Set<number>();
  const largeRemovals = createMutex();
  let adopted = 0;

  function onFailure(error: unknown): void {
    if (kubo.link().state === 'up') deps.onBackend({ type: 'content-failure', error: `${error}` });
  }

  const settle = (): Promise<void> => inner.store.settle(0);
  const bytesFree = (): number =>
    kubo.link().state === 'up' && space.isMeasured()
      ? Math.min(inner.store.bytesFree(), space.belowLimit())
      : 0;
  const audit = (onStray: (cid: CidText) => Promise<void>): Promise<Audit> =>
    auditPins({ kubo, keeper, table, pinName, onVanished: damage.onVanished, onStray });
  const holds = createKuboHolds({ kubo, pinName, queries, settle, onFailure });
  const sweeper = createKuboSweeper({
    kubo,
    holds,
    space,
    bytesFree,
    settle,
    wantedKeys: (signal) => wantedKeys(kubo, inner.table, signal),
    lostUserKeys: (signal) => (userPinsIn ? keysOfLostUserPins(kubo, userPinsIn, signal) : []),
    audit: () => audit(async () => undefined),
    onLong: (isCollecting) => deps.onBackend({ type: 'content-collecting', isCollecting }),
    quietMs: auditMs,
  });
  const damage = createKuboDamage({
    ...deps,
    store: inner.store,
    table: inner.table,
    queries,
    keeper,
    onRequeued: () => {
      sweeper.cancel();
      deps.onRequeued();
    },
  });
  const { requeue } = damage;
  const keeping = { kubo, keeper, links: inner.links, onAbsent: damage.onAbsent };
  const repair = createBlockRepair({ ...inner, kubo, keeper, pinName, holds, queries, requeue });

  function hold(gcLease: number, key: BlockKey): void {
    if (ended.has(gcLease)) return;
    inner.store.hold(gcLease, key);
    sweeper.used(key);
  }

  async function adopt(gcLease: number, key: BlockKey, bytes: number): Promise<void> {
    hold(gcLease, key);
    if (!blocks.whileFound(key, bytes, () => inner.store.adopt(gcLease, key))) return;
    damage.onIntact(key);
    adopted += 1;
    if (adopted % adoptedMax === 0) await inner.store.flush(gcLease);
  }

  const pulls = createKuboPull({ kubo, keeper, pinName, bytesFree, adopt });

  const put: BlockStore['put'] = (gcLease, key, bytes) =>
    sweeper.writing(async (hasWaited) => {
      if (kubo.link().state === 'restarting') await kubo.restarted();
      kubo.assertUp();
      if (!space.isMeasured()) await space.measure();
      if (ended.has(gcLease)) return;
      // Adds have negative GC leases. Unlike a pin, an add can't fetch its blocks again.
      if (gcLeaseKindOf(gcLease) === 'work') holds.noteAdded(gcLease, key);
      const { storeBytesMax = null } = options;
      const fits = inner.store.totals().bytes + bytes.length <= (storeBytesMax ?? Infinity);
      if (fits && isInStore(bytes) && !hasWaited) return adopt(gcLease, key, bytes.length);
      const newBytes = inner.store.has(key) ? 0 : bytes.length;
      space.assertBelowLimit(newBytes);
      sweeper.used(key);
      await inner.store.put(gcLease, key, bytes);
      space.wrote(newBytes);
    });

  const store: BlockStore & Shortcuts = {
    ...inner.store,
    isLeaf: pulls.isLeaf,
    pull: async (root, how) => {
      await sweeper.writing(async () => undefined);
      const isWhole = await pulls.pull(root, how);
      if (isWhole && !how.isLocal) space.wrote(how.bytesTotal);
      return isWhole;
    },
    put,
    hold,
    holdNodes: (gcLease, nodes) => {
      if (!ended.has(gcLease)) inner.store.holdNodes(gcLease, nodes);
    },
    ensureSpace: (bytes) => {
      if (kubo.link().state !== 'restarting') kubo.assertUp();
      if (!space.isMeasured()) return;
      space.assertBelowLimit(bytes);
      inner.store.ensureSpace(bytes);
    },
    bytesFree,
    forget: (key) => {
      if (inner.store.has(key)) damage.expectRepair(key);
      return inner.store.forget(key);
    },
    remove: (keys) => {
      for (const key of keys) sweeper.dropped(inner.store.bytesOf(key) ?? 0);
      return inner.store.remove(keys);
    },
    endGcLease: (gcLease) => {
      if (ended.size >= endedMax) ended.clear();
      if (gcLeaseKindOf(gcLease) === 'work') ended.add(gcLease);
      holds.endAdd(gcLease);
      pulls.forget(gcLease);
      inner.store.endGcLease(gcLease);
    },
  };

  const table: PinTable = {
    ...inner.table,
    remove,
    // The row must exist before kubo's pin does.
    completeNew: async () => null,
    // kubo pins no DAG with holes.
    keepAroundHoles: (id, trace) => {
      const keys = [...trace.nodes, ...trace.broken].map(({ key }) => key);
      return holds.during([keys], async () => {
        for (const key of keys)
          if ((await kubo.blockSize(cidOfKey(key))) === null) throw collectedError(`block ${key}`);
        await disk.sync();
        await inner.table.keepAroundHoles(id, trace);
      });
    },
    complete: async (id, trace, nowMs) => {
      const cid = queries.cidOf(id);
      if (cid === null) throw new AgentError('not-found', 'the pin was removed meanwhile');
      const base = wantedCid(inner.table.baseOf(trace)?.cid ?? '');
      await sweeper.writing(() => keepStored(keeping, trace, base));
      await disk.sync();
      const lostKey = (): BlockKey | undefined =>
        trace.nodes.find(({ key }) => !inner.store.has(key))?.key;
      const lostBefore = lostKey();
      if (lostBefore !== undefined) throw collectedError(`block ${lostBefore}`);
      await inner.table.complete(id, trace, nowMs);
      // Damage that was found during the commit did not requeue this pin.
      const lost = lostKey();
      const row = lost === undefined ? null : table.find(cid);
      if (row !== null) requeue(row, `damaged: block ${lost} was lost while the pin was recorded`);
    },
  };

  /** Gives a complete copy our own pin, unless it has that. The copy counts meanwhile. */
  async function secure(cid: CidText): Promise<void> {
    const row = table.find(cid);
    if (row?.state !== 'pinned') return;
    const dag = { root: parseCid(cid, 'cid'), nodes: [], whole: [{ id: parentOfPin(row.id) }] };
    await sweeper.writing(() => keepStored(keeping, dag, null));
  }

  /** Removes a pin. Its blocks stay in kubo for as long as they stay in the table. */
  function remove(id: number): Promise<void> {
    if (queries.blocksOf(id) <= smallBlocksMax) return removeHolding(id, queries.linkedKeys(id));
    // The pins of complete copies protect the shared blocks, unless they go at the same time.
    return largeRemovals(async () => {
      await inner.links.released();
      const own = keyPagesOf(ownNodes(inner.links, parentOfPin(id)));
      return removeHolding(id, queries.hasUnfinishedLinks() ? queries.linkedKeys(id) : own);
    });
  }

  async function removeHolding(id: number, keys: KeyPages): Promise<void> {
    let isHeld = false;
    try {
      await holds.during(keys, () => {
        isHeld = true;
        return inner.table.remove(id);
      });
    } catch (thrown) {
      if (isHeld) throw thrown;
      // A full disk takes no hold, and only a removal makes room. Our own collection holds anew.
      onFailure(thrown);
      await inner.table.remove(id).finally(sweeper.cancel);
    }
  }

  /** Lets kubo delete the blocks that the table has dropped, and has it do so if that is due. */
  async function reclaim(apartMs: number): Promise<void> {
    if (!(await sweeper.sweep(apartMs))) await holds.rebuild();
  }

  return {
    ...inner,
    store,
    table,
    keeper,
    audit,
    secure,
    reclaim,
    onFailure,
    onVanished: damage.onVanished,
    assertDurable: disk.assertPossible,
    measure: space.measure,
    isMeasured: space.isMeasured,
    sweep: sweeper.sweep,
    sweepNow: sweeper.sweepNow,
    beginCount: sweeper.beginCount,
  };
}
