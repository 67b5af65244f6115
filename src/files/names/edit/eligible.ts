/** Decides on which members an edit may rely, and on how many it must. */
import type { PeerId } from '#base/brand.ts';
import { matches, type Tagged, type Tags } from '#base/wire/files/pin-rule.ts';
import type { NamePolicy } from '#cluster/catalog/names/names.ts';
import { copiesNeeded } from '#cluster/catalog/pins/pin-request.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { isStoring } from '#replication/plan/observed.ts';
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

export type EditorCandidates = Pick<EditView, 'self' | 'members' | 'isReachable' | 'isDraining'>;

type Member = Tagged & { readonly peerId: PeerId };

export interface Eligible {
  readonly needed: number;
  readonly usable: readonly Member[];
}

/** A drained node may go at any moment. Its copy counts only if the other members are too few. */
function withoutDrained(
  members: readonly Member[],
  needed: number,
  { isReachable }: EditorCandidates,
  { drained, pin }: PlacementInput,
): Member[] {
  const staying = members.filter(({ peerId }) => !drained.includes(peerId));
  const holders = members.filter(
    ({ peerId }) => drained.includes(peerId) && pin?.allocation.peers.includes(peerId),
  );
  holders.sort((a, b) => Number(isReachable(b.peerId)) - Number(isReachable(a.peerId)));
  return [...staying, ...holders.slice(0, Math.max(0, needed - staying.length))];
}

/** The nodes of `exempt` need not match the name's rule. */
export function eligibleOf(
  fleet: EditorCandidates,
  input: PlacementInput,
  exempt: readonly PeerId[] = [],
): Eligible {
  const { policy, tags } = input;
  const storing = fleet.members().filter(({ role }) => isStoring(role));
  const needed = copiesNeeded(policy.min, storing.length);
  const tagged = storing.map((member) => ({ ...member, tags: tags[member.peerId] ?? {} }));
  const allowed = tagged.filter((one) => exempt.includes(one.peerId) || matches(policy.on, one));
  return { needed, usable: withoutDrained(allowed, needed, fleet, input) };
}
