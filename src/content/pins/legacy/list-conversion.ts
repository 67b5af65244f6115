/**
 * Records the links of the pins for which an older release stored a block list. It reads every
 * block whose codec allows links, because the size in a link does not show that a block has none.
 *
 * Releases up to 0.2.0 skipped a block whose bytes had occurred under another codec, so their lists
 * may omit everything below it. A pin with a short list is requeued, which fetches what is missing.
 * Nothing may be deleted until every list is checked.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { CID } from 'multiformats/cid';
import { wantedCid } from '../../formats/cid-text.ts';
import { firstStamp } from '../../stores/stored-states.ts';
import { traceAndRecord } from '../dag-trace.ts';
import { holdPart } from '../hold-part.ts';
import { type PinRow, pinStatusOf } from '../pin-table.ts';
import { type FalseLeavesDeps, isDagDefect, mendFalseLeaves } from './false-leaves.ts';
import { listDag } from './list-dag.ts';

const pageLimit = 500;

export interface ListConversion {
  isDone(): boolean;
  /** Resolves once every list is converted. After a failure, the next call continues. */
  run(): Promise<void>;
}

export function createListConversion(deps: FalseLeavesDeps): ListConversion {
  const { table, store, signal } = deps;
  const hasFalseLeaves = table.lists.mayHaveFalseLeaves();
  let isDone = table.unlinked(1).length === 0 && !hasFalseLeaves;
  let running: Promise<void> | null = null;

  /** Returns false if the list is short. */
  async function record(row: PinRow, root: CID, gcLease: number): Promise<boolean> {
    // list-import.ts has given this stamp to the blocks that the lists of pinned pins name.
    const how = { gcLease, signal, stamp: firstStamp };
    return traceAndRecord(deps, root, how, async (trace) => {
      const blocks = trace.count?.blocks ?? (await listDag(root, deps, { signal })).length;
      if (blocks === row.blocks) await table.relink(row, trace);
      return blocks === row.blocks;
    });
  }

  async function requeue(row: PinRow, root: CID): Promise<void> {
    const why = `the stored block list of ${row.cid} is incomplete`;
    if (table.find(row.cid)?.id !== row.id) return;
    await holdPart(deps, root, row.id, signal);
    if (table.find(row.cid)?.id !== row.id) return store.endGcLease(row.id);
    for (const queued of table.requeue(row.id, Date.now(), `damaged: ${why}`)) {
      deps.onLost(pinStatusOf(queued));
      deps.onDamage?.(why);
    }
  }

  async function convert(row: PinRow): Promise<void> {
    const root = wantedCid(row.cid);
    if (root === null) return table.markLinked(row.id); // of an unknown codec: its list stays
    const gcLease = deps.newGcLease();
    try {
      if (await record(row, root, gcLease)) return;
    } catch (thrown) {
      if (!isDagDefect(thrown)) throw thrown;
    } finally {
      store.endGcLease(gcLease);
    }
    await requeue(row, root);
  }

  async function convertAll(): Promise<void> {
    if (isDone) return;
    for (let page = table.unlinked(pageLimit); page.length > 0; page = table.unlinked(pageLimit)) {
      for (const row of page) await convert(row);
      await nextTurn();
      signal.throwIfAborted();
    }
    if (hasFalseLeaves) await mendFalseLeaves(deps);
    table.lists.markLeavesChecked();
    isDone = true;
  }

  return {
    isDone: () => isDone,
    run: () => {
      running ??= convertAll().finally(() => {
        running = null;
      });
      return running;
    },
  };
}
