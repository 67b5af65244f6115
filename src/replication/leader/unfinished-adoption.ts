/**
 * Until an adoption is finished, the pins of ipfs-cluster's peers keep every old copy. A move would
 * then take space on one node and free none on the other.
 */
import type { PeerId } from '../../base/brand.ts';
import {
  adoptionProgress,
  adoptionState,
  progressRow,
  stateRow,
} from '../../wire/adoption-rows.ts';
import type { Procedure } from '../machine/runtime.ts';
import type { LeaderContext } from './api.ts';

/** Only `nodes` are waited for, because a lost node never ends its hand-over. */
export function* hasUnfinishedAdoption(
  query: LeaderContext['query'],
  nodes: readonly PeerId[],
): Procedure<boolean> {
  const state = adoptionState.read(yield* query('index.get', stateRow));
  if (state === null) return false;
  if (!state.value.isFinishing) return true;
  for (const { node } of state.value.peers) {
    if (node === null || !nodes.includes(node)) continue;
    const progress = adoptionProgress.read(yield* query('index.get', progressRow(node)))?.value;
    if (progress?.stateVersion !== state.version || progress.isDone !== true) return true;
  }
  return false;
}
