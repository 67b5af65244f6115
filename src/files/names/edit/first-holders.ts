/** Chooses the first holders of a new name from the leader's list of takers. */

import type { Taker } from '#base/wire/cluster/node-message.ts';
import { chooseByScore, scoreOf } from '#replication/plan/placement.ts';
import type { Holders } from './api.ts';
import { type EditorCandidates, eligibleOf, type PlacementInput } from './eligible.ts';

/** The further nodes that are tried if holders fail. */
const sparesMax = 4;

export function chooseHolders(
  fleet: EditorCandidates,
  input: PlacementInput & { readonly takers: readonly Taker[] },
): Holders {
  const { name, policy, takers } = input;
  const { needed, usable } = eligibleOf(fleet, input);
  const allowed = new Map(usable.map((member) => [member.peerId, member]));
  const fitting = takers.flatMap((taker) => {
    const member = allowed.get(taker.peer);
    return member !== undefined ? { ...member, ...taker } : [];
  });
  const choice = {
    count: policy.max + sparesMax,
    on: policy.on,
    predecessor: null,
    strays: new Set([fleet.self]),
    zones: [],
  };
  const ranked = chooseByScore(fitting, choice, (taker) => scoreOf(name, taker));
  const others = [fleet.self, ...allowed.keys()].filter(
    (peer) => allowed.has(peer) && fleet.isReachable(peer) && !fleet.isDraining(peer),
  );
  const order = [...new Set([...ranked, ...others])];
  // A node that the leader does not name gets a copy only if the minimum needs it.
  const chosen = order.slice(0, Math.max(needed, Math.min(policy.max, ranked.length)));
  return { needed, chosen, spares: order.slice(chosen.length, chosen.length + sparesMax) };
}
