/** Decides on which members an edit may rely, and on how many it must. */
import type { PeerId } from '../../base/brand.ts';
import type { NamePolicy } from '../../catalog/names.ts';
import { copiesNeeded } from '../../catalog/pin-request.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import { isStoring } from '../../replication/plan/observed.ts';
import { matches, type Tagged, type Tags } from '../../wire/pin-rule.ts';
import type { EditView } from './api.ts';

export interface PlacementInput {
  readonly name: string;
  readonly policy: NamePolicy;
  /** The pin of the name's current version. */
  readonly pin: Pick<PinRecord, 'allocation' | 'bytes'> | null;
  readonly tags: Readonly<Record<PeerId, Tags>>;
  /** The nodes whose drain is sealed, and the one with the stop reservation. */
  readonly drained: readonly PeerId[];
}

export type Fleet = Pick<EditView, 'self' | 'members' | 'isReachable' | 'isDraining'>;

type Member = Tagged & { readonly peerId: PeerId };

export interface Eligible {
  readonly needed: number;
  readonly usable: readonly Member[];
  /** The storing members that do not match the name's rule. */
  readonly outside: readonly PeerId[];
}

/** A drained node may go at any moment. Its copy counts only if the other members are too few. */
function withoutDrained(
  members: readonly Member[],
  needed: number,
  { isReachable }: Fleet,
  { drained, pin }: PlacementInput,
): Member[] {
  const staying = members.filter(({ peerId }) => !drained.includes(peerId));
  const holders = members.filter(
    ({ peerId }) => drained.includes(peerId) && pin?.allocation.peers.includes(peerId),
  );
  holders.sort((a, b) => Number(isReachable(b.peerId)) - Number(isReachable(a.peerId)));
  return [...staying, ...holders.slice(0, Math.max(0, needed - staying.length))];
}

export function eligibleOf(fleet: Fleet, input: PlacementInput): Eligible {
  const { policy, tags } = input;
  const storing = fleet.members().filter(({ role }) => isStoring(role));
  const needed = copiesNeeded(policy.min, storing.length);
  const tagged = storing.map((member) => ({ ...member, tags: tags[member.peerId] ?? {} }));
  const matching = tagged.filter((member) => matches(policy.on, member));
  return {
    needed,
    usable: withoutDrained(matching, needed, fleet, input),
    outside: tagged.filter((member) => !matching.includes(member)).map(({ peerId }) => peerId),
  };
}
