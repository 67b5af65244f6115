/** Finds out whether pins that came from an ipfs-cluster keep the rebalancer waiting. */
import type { PeerId } from '#base/brand.ts';
import { monitoringRowOf, monitoringRowSchemas } from '#base/wire/fleet/monitoring-rows.ts';
import { adoptionProgress, adoptionState, takeOver } from '#base/wire/replication/adoption-rows.ts';
import type { Procedure } from '../machine/runtime.ts';
import type { LeaderContext } from './api.ts';

export type AdoptionHold = 'adoption' | 'operator';
type Query = LeaderContext['query'];

/**
 * Until an adoption is finished, the pins of ipfs-cluster's peers keep every old copy. A move would
 * then take space on one node and free none on the other. Only `nodes` are waited for, because a
 * lost node never ends its hand-over.
 */
function* hasUnfinishedAdoption(query: Query, nodes: readonly PeerId[]): Procedure<boolean> {
  const state = adoptionState.read(yield* query('index.get', adoptionState.at()));
  if (state === null) return false;
  if (!state.value.isFinishing) return true;
  for (const { node } of state.value.peers) {
    if (node === null || !nodes.includes(node)) continue;
    const row = adoptionProgress.read(yield* query('index.get', adoptionProgress.at(node)));
    if (row?.value.stateVersion !== state.version || row.value.isDone !== true) return true;
  }
  return false;
}

/** The default of `replication.rebalance` does not apply to copies that ipfs-cluster has placed. */
function* waitsForOperator(query: Query): Procedure<boolean> {
  if (takeOver.read(yield* query('index.get', takeOver.at())) === null) return false;
  const row = yield* query('index.get', monitoringRowOf('settings'));
  const settings = monitoringRowSchemas.settings.safeParse(row?.value).data;
  return settings?.values['replication.rebalance'] !== true;
}

export function* adoptionHoldOf(
  query: Query,
  nodes: readonly PeerId[],
): Procedure<AdoptionHold | null> {
  if (yield* hasUnfinishedAdoption(query, nodes)) return 'adoption';
  return (yield* waitsForOperator(query)) ? 'operator' : null;
}
