/**
 * Measures how far a voter set is from surviving the loss of any one zone. A member without a zone
 * shares its fate with no other.
 */
import type { Certificate } from '#base/wire/cluster/member.ts';

type Zoned = Pick<Certificate, 'zone'>;

/** The number of voters that a set of this size may lose. */
const mayLose = (size: number): number => Math.floor((size - 1) / 2);

/** The members beyond `most` in each zone. */
function beyond(members: readonly Zoned[], most: number): number {
  const zones = Map.groupBy(members, ({ zone }) => zone);
  zones.delete('');
  return [...zones.values()].reduce((sum, { length }) => sum + Math.max(0, length - most), 0);
}

/** The number of votes that would have to move to other zones. */
export const crowdingOf = (voters: readonly Zoned[]): number =>
  beyond(voters, mayLose(voters.length));

/** Whether some set of `size` voters from these candidates survives the loss of any one zone. */
export const canSpread = (candidates: readonly Zoned[], size: number): boolean =>
  size >= 3 && candidates.length - beyond(candidates, mayLose(size)) >= size;
