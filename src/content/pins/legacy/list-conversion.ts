/**
 * Records the links of the pins for which an older release stored a block list. It reads only the
 * blocks that have links.
 *
 * Releases up to 0.2.0 skipped a block whose bytes had occurred under another codec, so their lists
 * may omit everything below it. A pin with a short list is requeued, which fetches what is missing.
 * Nothing may be deleted until every list is checked.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { CID } from 'multiformats/cid';
import { AgentError } from '../../../base/error.ts';
import { wantedCid } from '../../formats/cid-text.ts';
import type { BlockLinks } from '../../stores/block-links.ts';
import { traceAndRecord } from '../dag-trace.ts';
import { holdPart } from '../hold-part.ts';
import { type PinRow, statusOf } from '../pin-table.ts';
import type { VerifiedBlocks, VerifiedBlocksDeps } from '../verified-blocks.ts';
import { listDag } from './list-dag.ts';

const pageLimit = 500;
/** The stamp of the blocks that the lists of pinned pins name. */
const listedStamp = 1;
/** These errors concern the DAG. Any other says nothing about the list. */
const defectCodes = new Set(['not-found', 'bad-request', 'too-large']);

export interface ListConversion {
  isDone(): boolean;
  /** Resolves once every list is converted. After a failure, the next call continues. */
  run(): Promise<void>;
}

export interface ListConversionDeps extends VerifiedBlocksDeps {
  readonly links: BlockLinks;
  readonly verifiedBlocks: VerifiedBlocks;
  readonly newGcLease: () => number;
  readonly signal: AbortSignal;
}

export function createListConversion(deps: ListConversionDeps): ListConversion {
  const { table, store, signal } = deps;
  let isDone = table.unlinked(1).length === 0;
  let running: Promise<void> | null = null;

  /** Returns false if the list is short. */
  async function record(row: PinRow, root: CID, gcLease: number): Promise<boolean> {
    for (const trustsSizes of [true, false]) {
      if ((await listDag(root, deps, { signal, trustsSizes })).length !== row.blocks) continue;
      const how = { gcLease, signal, trustsSizes, stamp: listedStamp };
      await traceAndRecord(deps, root, how, (trace) => table.relink(row, trace));
      return true;
    }
    return false;
  }

  async function requeue(row: PinRow, root: CID): Promise<void> {
    const why = `the stored block list of ${row.cid} is incomplete`;
    if (table.find(row.cid)?.id !== row.id) return;
    await holdPart(deps, root, row.id, signal);
    if (table.find(row.cid)?.id !== row.id) return store.endGcLease(row.id);
    for (const queued of table.requeue(row.id, Date.now(), `damaged: ${why}`)) {
      deps.onLost(statusOf(queued));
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
      if (!(thrown instanceof AgentError && defectCodes.has(thrown.code))) throw thrown;
    } finally {
      store.endGcLease(gcLease);
    }
    await requeue(row, root);
  }

  async function convertAll(): Promise<void> {
    while (!isDone) {
      const page = table.unlinked(pageLimit);
      for (const row of page) await convert(row);
      isDone = page.length === 0;
      await nextTurn();
      signal.throwIfAborted();
    }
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
