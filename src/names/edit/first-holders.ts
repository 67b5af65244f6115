/**
 * Chooses the first holders of a new name from the leader's list of takers. While a member runs
 * release 0.5, it chooses those of every state, and prefers the present ones.
 */
import { chooseByScore, scoreOf } from '../../replication/plan/placement.ts';
import type { Taker } from '../../wire/node-message.ts';
import type { Holders } from './api.ts';
import { eligibleOf, type Fleet, type PlacementInput } from './eligible.ts';

/** The further nodes that are tried if holders fail. */
const sparesMax = 4;

export function chooseHolders(
  fleet: Fleet,
  input: PlacementInput & { readonly takers: readonly Taker[] },
): Holders {
  const { name, policy, pin, takers } = input;
  const { needed, usable } = eligibleOf(fleet, input);
  const allowed = new Map(usable.map((member) => [member.peerId, member]));
  const present = (pin?.allocation.peers ?? []).filter((peer) => allowed.has(peer));
  const fitting = takers.flatMap((taker) => {
    const member = allowed.get(taker.peer);
    const hasRoom = present.includes(taker.peer) || taker.bytesFree >= (pin?.bytes ?? 0);
    return member !== undefined && hasRoom ? { ...member, ...taker } : [];
  });
  const choice = {
    count: policy.max + sparesMax,
    on: policy.on,
    predecessor: { peers: present, bytes: null },
    strays: new Set([fleet.self]),
    zones: [],
  };
  const ranked = chooseByScore(fitting, choice, (taker) => scoreOf(name, taker));
  const others = [fleet.self, ...allowed.keys()].filter(
    (peer) => allowed.has(peer) && fleet.isReachable(peer) && !fleet.isDraining(peer),
  );
  const willing = new Set([...ranked, ...present]);
  const order = [...new Set([...willing, ...others])];
  // A node that the leader does not name gets a new copy only if the minimum needs it.
  const chosen = order.slice(0, Math.max(needed, Math.min(policy.max, willing.size)));
  const rest = order.slice(chosen.length);
  return {
    needed,
    chosen,
    leaving: rest.filter((peer) => present.includes(peer)),
    spares: rest.filter((peer) => !present.includes(peer)).slice(0, sparesMax),
  };
}
