/** Makes a pin `pinned`, once its blocks are hashed, synced and held. */

import { assert } from '#base/assert.ts';
import type { Ms } from '#base/brand.ts';
import type { DagTrace, TraceDeps } from './dag-trace.ts';
import type { PinRow, PinTable } from './pin-table.ts';
import type { VerifiedBlocks } from './verified-blocks.ts';

export interface CompleteDeps extends TraceDeps {
  readonly table: PinTable;
  readonly verifiedBlocks: VerifiedBlocks;
}

export async function completePin(
  deps: CompleteDeps,
  id: number,
  trace: DagTrace,
  nowMs: Ms,
): Promise<void> {
  const { table, verifiedBlocks } = deps;
  assert(trace.broken.length === 0, 'a complete pin has no holes');
  const keys = trace.nodes.map(({ key }) => key);
  await verifiedBlocks.whileIntact(keys, () => table.complete(id, trace, nowMs));
}

/** The same for a pin that does not exist yet; see `PinTable.completeNew`. */
export async function completeNewPin(
  { table, verifiedBlocks }: CompleteDeps,
  trace: DagTrace,
  nowMs: Ms,
  first: () => void,
): Promise<PinRow | null> {
  assert(trace.broken.length === 0, 'a complete pin has no holes');
  const keys = trace.nodes.map(({ key }) => key);
  const damageBefore = verifiedBlocks.damageCount();
  const row = await verifiedBlocks.whileIntact(keys, () => table.completeNew(trace, nowMs, first));
  // Damage may have requeued it since.
  return row !== null && verifiedBlocks.damageCount() > damageBefore ? table.find(row.cid) : row;
}
