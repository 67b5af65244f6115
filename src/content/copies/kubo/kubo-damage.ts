/**
 * Decides what counts as damage in kubo, and requeues the copies that it affects. A block is
 * damaged if it is corrupt, or missing although a pin protects it. kubo may collect any other
 * block, so its absence is not reported. Each finding is reported once, and its repair after it was
 * read back.
 */
import type { CidText } from '#base/brand.ts';
import type { BackendEvent, Damage, PinStatus } from '../../api.ts';
import { type BlockKey, parseCid } from '../../ipld/cid-text.ts';
import type { BlockStore } from '../../stores/block-store.ts';
import type { PinKeeper } from '../../stores/kubo/pin-keeper.ts';
import type { TableQueries } from '../../stores/kubo/table-queries.ts';
import { type PinRow, type PinTable, pinStatusOf } from '../pin-table.ts';

/** The repairs of further blocks are not reported. */
const unrepairedMax = 100_000;

export interface KuboReports {
  readonly onPinChange: (status: PinStatus) => void;
  readonly onDamage: (damage: Damage) => void;
  readonly onBackend: (event: BackendEvent) => void;
  /** A copy is queued again. */
  readonly onRequeued: () => void;
}

export interface DamageDeps extends KuboReports {
  readonly store: Pick<BlockStore, 'forget' | 'settle'>;
  readonly table: Pick<PinTable, 'find' | 'requeue' | 'requeueUsers'>;
  readonly queries: Pick<TableQueries, 'copiesWith' | 'isLost'>;
  readonly keeper: Pick<PinKeeper, 'isKept'>;
}

export function createKuboDamage(deps: DamageDeps) {
  const { store, table, queries } = deps;
  const unrepaired = new Set<BlockKey>();

  function announce(rows: readonly PinRow[]): boolean {
    for (const row of rows) deps.onPinChange(pinStatusOf(row));
    if (rows.length > 0) deps.onRequeued();
    return rows.length > 0;
  }

  const requeue = (row: PinRow, why: string): boolean =>
    announce(table.requeue(row.id, Date.now(), why));

  function onVanished(cid: CidText): void {
    const row = table.find(cid);
    if (row !== null && requeue(row, 'its pin vanished from kubo'))
      deps.onBackend({ type: 'content-pin-lost', cid });
  }

  /** Has the next walk read a block that kubo lacks, even below a node that was whole. */
  function onAbsent(key: BlockKey): void {
    announce(table.requeueUsers(key, Date.now(), `damaged: block ${key} is missing in kubo`));
  }

  function expectRepair(key: BlockKey): void {
    if (unrepaired.size < unrepairedMax) unrepaired.add(key);
  }

  return {
    requeue,
    onVanished,
    /** A read has found and reported damage. */
    expectRepair,
    /** Forgets a block that kubo was free to collect. The reader reports any other as damage. */
    onMissing: async (key: BlockKey): Promise<void> => {
      for (const cid of queries.copiesWith(key)) {
        if (await deps.keeper.isKept(parseCid(cid, 'cid'))) return;
        onVanished(cid);
      }
      await store.settle(0);
      if (queries.copiesWith(key).length > 0) return;
      onAbsent(key);
      await store.forget(key);
    },
    onAbsent,
    /** A write has found a corrupt block. After a restart, only the table knows that it is old. */
    onCorrupt: (key: BlockKey): void => {
      const detail = `block ${key} does not match its hash`;
      if (!unrepaired.has(key) && !queries.isLost(key)) deps.onDamage({ what: 'block', detail });
      expectRepair(key);
    },
    /** kubo has returned the right bytes of this block. */
    onIntact: (key: BlockKey): void => {
      const detail = `block ${key} was replaced in kubo and read back`;
      if (unrepaired.delete(key))
        deps.onBackend({ type: 'damage-repaired', what: 'block', detail });
    },
  };
}
