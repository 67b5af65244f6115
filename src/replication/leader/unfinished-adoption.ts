/**
 * Until an adoption is finished, the pins of ipfs-cluster's peers keep every old copy. A move would
 * then take space on one node and free none on the other.
 */
import type { PeerId } from '../../base/brand.ts';
import { progressRow, stateRow } from '../../wire/adoption-rows.ts';
import type { Procedure } from '../machine/runtime.ts';
import type { LeaderContext } from './api.ts';

/** Only `nodes` are waited for, because a lost node never ends its hand-over. */
export function* hasUnfinishedAdoption(
  query: LeaderContext['query'],
  nodes: readonly PeerId[],
): Procedure<boolean> {
  const row = yield* query('index.get', stateRow);
  if (row === null) return false;
  const state = row.value as { isFinishing: boolean; peers: { node: PeerId | null }[] };
  if (!state.isFinishing) return true;
  for (const { node } of state.peers) {
    if (node === null || !nodes.includes(node)) continue;
    const progress = (yield* query('index.get', progressRow(node)))?.value;
    if (progress?.stateVersion !== row.version || progress.isDone !== true) return true;
  }
  return false;
}
