/**
 * Checks the block lists that releases up to 0.2.0 stored. They skipped a block whose bytes had
 * occurred under another codec, so their lists may omit everything below it, and a garbage
 * collection would delete those blocks. A pin with a short list is requeued, which fetches what is
 * missing and stores a new list. Nothing may be deleted until every list is checked.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { AgentError } from '../../../base/error.ts';
import { rawCode, wantedCid } from '../../formats/cid-text.ts';
import { holdPart, listDag } from '../../formats/dag.ts';
import { type PinRow, statusOf } from '../pin-table.ts';
import type { VerifiedBlocks, VerifiedBlocksDeps } from '../verified-blocks.ts';

const pageLimit = 500;
/** These errors concern the DAG. Any other says nothing about the list. */
const defectCodes = new Set(['not-found', 'bad-request', 'too-large']);

export interface ListAudit {
  isDone(): boolean;
  /** Resolves once every list is checked. After a failure, the next call continues. */
  run(): Promise<void>;
}

export interface ListAuditDeps extends VerifiedBlocksDeps {
  readonly verifiedBlocks: VerifiedBlocks;
  readonly signal: AbortSignal;
}

export function createListAudit(deps: ListAuditDeps): ListAudit {
  const { table, store, signal } = deps;
  let isDone = table.unchecked(1).length === 0;
  let running: Promise<void> | null = null;

  async function check(row: PinRow): Promise<boolean> {
    const root = wantedCid(row.cid);
    if (root === null || root.code === rawCode) return true;
    const hasListedSize = async (trustsSizes: boolean): Promise<boolean> =>
      (await listDag(root, deps, { signal, trustsSizes })).keys.length === row.blocks;
    try {
      if ((await hasListedSize(true)) || (await hasListedSize(false))) return true;
    } catch (thrown) {
      if (!(thrown instanceof AgentError && defectCodes.has(thrown.code))) throw thrown;
    }
    const why = `the stored block list of ${row.cid} is incomplete`;
    if (table.find(row.cid)?.id !== row.id) return false;
    await holdPart(root, store, row.id, signal);
    if (table.find(row.cid)?.id !== row.id) store.endGcLease(row.id);
    else
      for (const queued of table.requeue(row.id, Date.now(), `damaged: ${why}`)) {
        deps.onLost(statusOf(queued));
        deps.onDamage?.(why);
      }
    return false;
  }

  async function checkAll(): Promise<void> {
    while (!isDone) {
      const page = table.unchecked(pageLimit);
      const whole: number[] = [];
      for (const row of page) if (await check(row)) whole.push(row.id);
      table.markChecked(whole);
      isDone = page.length === 0;
      await nextTurn();
      signal.throwIfAborted();
    }
  }

  return {
    isDone: () => isDone,
    run: () => {
      running ??= checkAll().finally(() => {
        running = null;
      });
      return running;
    },
  };
}
