/**
 * Moves this node's copies out of the engine that it used before. Each old pin is pinned in the new
 * engine, which fetches it from the old store like any other pin. The old copy is freed only after
 * the new one has been read back. All state is in the two pin tables, so a crash loses nothing and
 * the next start continues.
 */

import type { CidText, Ms } from '#base/brand.ts';
import { createReconcileLoop } from '#base/system/reconcile-loop.ts';
import type { PinTable } from './copies/pin-table.ts';
import { pinPages } from './copies/pin-table.ts';
import type { ContentService } from './service-api.ts';

const roundMs: Ms = 1000;
const pageLimit = 200;

export interface OldStore {
  readonly table: Pick<PinTable, 'page' | 'find'>;
  /** False while its blocks can't be read or freed. */
  isReady(): boolean;
  hasBlocksOf(cid: CidText): boolean;
  remove(cid: CidText): Promise<void>;
  /** Deletes the blocks of removed pins. */
  collect(): Promise<void>;
  /** `isEmpty`: every copy has been moved. */
  close(isEmpty: boolean): Promise<void>;
}

export interface MoveDeps {
  readonly old: OldStore;
  readonly onMoved: (copies: number) => void;
  readonly onFailure: (error: unknown) => void;
}

export function withMove(service: ContentService, deps: MoveDeps): ContentService {
  const { old } = deps;
  let moved = 0;
  let hasGarbage = true;
  let isStopping = false;
  let closing: Promise<void> | null = null;
  /** Pins that are being removed from both stores, and must not be moved meanwhile. */
  const leaving = new Set<CidText>();
  const stateOf = (cid: CidText) => service.pinsOf([cid])[0]?.state;

  async function movePage(cids: readonly CidText[]): Promise<void> {
    service.pin(cids.filter((cid) => stateOf(cid) === undefined && !leaving.has(cid)));
    // A pin that never got a block has nothing to move, and must not keep the old store open.
    for (const cid of cids) if (!old.hasBlocksOf(cid)) await old.remove(cid);
    const verified: CidText[] = [];
    for (const cid of cids)
      if (!isStopping && stateOf(cid) === 'pinned')
        await service.verify(cid).then(() => verified.push(cid), deps.onFailure);
    if (verified.length === 0) return;
    for (const cid of verified) await old.remove(cid);
    moved += verified.length;
    hasGarbage = true;
  }

  async function round(): Promise<Ms> {
    if (closing !== null || !old.isReady()) return 0;
    const begunMs = performance.now();
    for (const page of pinPages(old.table, pageLimit)) {
      if (isStopping) break;
      await movePage(page.map(({ cid }) => cid));
      await new Promise(setImmediate);
    }
    if (isStopping) return 0;
    const isEmpty = old.table.page(null, 1).length === 0;
    if (hasGarbage || isEmpty) await old.collect();
    hasGarbage = false;
    if (isEmpty) {
      closing = old.close(true);
      await closing;
      if (moved > 0) deps.onMoved(moved);
    }
    return performance.now() - begunMs;
  }

  const rounds = createReconcileLoop({
    name: 'move-copies-between-engines',
    periodMs: roundMs,
    run: round,
    onFailure: (error) => {
      if (!isStopping) deps.onFailure(error);
    },
  });
  rounds.start();

  return {
    ...service,
    unpin: async (cid) => {
      leaving.add(cid);
      try {
        // First, because it may refuse.
        await service.unpin(cid);
        if (closing !== null || old.table.find(cid) === null) return;
        await old.remove(cid);
        hasGarbage = true;
      } finally {
        leaving.delete(cid);
      }
    },
    stop: async () => {
      isStopping = true;
      await Promise.all([rounds.stop(), service.stop()]);
      await (closing ?? old.close(false));
    },
  };
}
