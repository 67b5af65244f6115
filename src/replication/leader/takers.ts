/** Tells adding nodes where the first copies of new content may go (plan/first-allocation.ts). */
import type { TakersAnswer } from '../../wire/node-message.ts';
import { isStoring, type NodeView } from '../plan/observed.ts';
import { takesCopies } from '../plan/placement.ts';
import type { LeaderContext } from './api.ts';

/** Until it has reported, it may be the best place for a copy, or hold one already. */
const isAwaited = ({ role, claim }: NodeView): boolean =>
  isStoring(role) && claim.type === 'none' && claim.cause === 'not-reported';

/** Names no node if the pins should wait for the planner, as they do while holders are behind. */
export function listTakers(context: LeaderContext): TakersAnswer {
  const { term, observed, limits } = context;
  const cluster = context.cluster();
  const nodes = [...cluster.nodes.values()];
  const takers = nodes.filter((node) => takesCopies(node, cluster));
  const isBehind = ({ peer }: NodeView): boolean =>
    (observed.node(peer)?.totals.fetching ?? 0) >= limits.window;
  if (!context.mayAct() || context.paused() || nodes.some(isAwaited) || takers.some(isBehind))
    return { term, takers: [] };
  return {
    term,
    takers: takers.map(({ peer, zone, health, bytesFree, bytesQueued }) => ({
      peer,
      zone,
      health,
      bytesFree: Math.max(0, (bytesFree ?? 0) - bytesQueued),
    })),
  };
}
