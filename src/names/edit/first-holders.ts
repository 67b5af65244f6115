/**
 * Chooses the holders of a name's next state. The leader's plans for one state are outdated by the
 * next, so the editor follows the leader's list of takers itself. It prefers the present holders.
 */
import type { PeerId } from '../../base/brand.ts';
import type { NamePolicy } from '../../catalog/names.ts';
import { copiesNeeded } from '../../catalog/pin-request.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import { isStoring } from '../../replication/plan/observed.ts';
import { chooseByScore, scoreOf } from '../../replication/plan/placement.ts';
import type { Taker } from '../../wire/node-message.ts';
import { matches, type Tags } from '../../wire/pin-rule.ts';
import type { EditView } from './api.ts';

/** The further nodes that are tried if holders fail. */
const sparesMax = 4;

export interface Holders {
  /** The number of copies that must be stored before the entry. */
  readonly needed: number;
  /** The nodes that are to hold the name. */
  readonly chosen: readonly PeerId[];
  /** Present holders that others replace. They get each state until those have caught up. */
  readonly leaving: readonly PeerId[];
  readonly spares: readonly PeerId[];
}

export interface Situation {
  readonly name: string;
  readonly policy: NamePolicy;
  /** The pin of the name's current version. */
  readonly pin: Pick<PinRecord, 'allocation' | 'bytes'> | null;
  readonly takers: readonly Taker[];
  readonly tags: Readonly<Record<PeerId, Tags>>;
  /** The nodes whose drain is sealed. */
  readonly drained: readonly PeerId[];
}

type Fleet = Pick<EditView, 'self' | 'members' | 'isReachable' | 'isDraining'>;

/** A drained node may go at any moment. It gets a state only if the other members are too few. */
function withoutDrained<Member extends { readonly peerId: PeerId }>(
  members: readonly Member[],
  needed: number,
  { isReachable }: Fleet,
  { drained, pin }: Situation,
): Member[] {
  const staying = members.filter(({ peerId }) => !drained.includes(peerId));
  const holders = members.filter(
    ({ peerId }) => drained.includes(peerId) && pin?.allocation.peers.includes(peerId),
  );
  holders.sort((a, b) => Number(isReachable(b.peerId)) - Number(isReachable(a.peerId)));
  return [...staying, ...holders.slice(0, Math.max(0, needed - staying.length))];
}

export function chooseHolders(fleet: Fleet, situation: Situation): Holders {
  const { name, policy, pin, takers, tags } = situation;
  const storing = fleet.members().filter(({ role }) => isStoring(role));
  const needed = copiesNeeded(policy.min, storing.length);
  const tagged = storing.map((member) => ({ ...member, tags: tags[member.peerId] ?? {} }));
  const matching = tagged.filter((member) => matches(policy.on, member));
  const usable = withoutDrained(matching, needed, fleet, situation);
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
