/**
 * Finds the names whose current state no running node has, and the newest state of each that one
 * does have. The status names it, and a rollback reaches it. Nothing rolls back by itself, since
 * the absent holders may return.
 */
import type { PinRecord } from '../../catalog/query-pins.ts';
import { lastStatesMax, type Summary } from '../../wire/node-message.ts';
import type { Procedure } from '../machine/runtime.ts';
import { copyStateOf, isChecking, isCredibleClaim, isVerified } from '../plan/copy-state.ts';
import type { Cluster } from '../plan/pin-copies.ts';
import type { LeaderContext } from './api.ts';

type Stranded = NonNullable<Summary['stranded']>;

/** A node that has yet to report on the state may have it. */
const mayExist = (pin: PinRecord, cluster: Cluster): boolean =>
  [...cluster.nodes.values()].some((node) => {
    const state = copyStateOf(pin, node, cluster);
    return isVerified(state) || isChecking(state, '');
  });

export function* strandedNames(context: LeaderContext): Procedure<Stranded> {
  const lags = [...context.cluster().nodes.values()]
    .filter(({ claim }) => isCredibleClaim(claim))
    .flatMap(({ peer, name: node }) => {
      return context.observed.node(peer)?.lags?.map((lag) => ({ ...lag, node })) ?? [];
    });
  if (lags.length === 0) return [];
  const newest = new Map(lags.sort((a, b) => a.index - b.index).map((lag) => [lag.name, lag]));
  const names = [...newest.keys()].slice(0, lastStatesMax);
  const heads = yield* context.query('names.heads', { names });
  const cluster = context.cluster();
  return heads
    .filter(({ pin, isEdited }) => isEdited && !mayExist(pin, cluster))
    .flatMap(({ name }) => newest.get(name) ?? []);
}
