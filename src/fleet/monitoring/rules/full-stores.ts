/**
 * Decides which members' stores count as full, with hysteresis. The room that a full store reports
 * crosses any single limit again and again: other files share its disk, and the blocks of a write
 * that did not fit are deleted. While a member hears no leader, its room is not known.
 */
import type { Ms } from '#base/brand.ts';
import { roomBytesMin } from '#cluster/prediction/writes.ts';
import { isDown, type MemberSituation, type Situation } from './situation.ts';

/** A full store has room again at this many bytes, or at this share of a small store. */
const ampleBytes = 16 * 1024 * 1024;
const ampleShare = 1 / 10;
/** A store counts as full for at least this long after it was last seen below the minimum. */
const holdMs: Ms = 30_000;

/** When each full member was last seen below the minimum, by name. */
export type FullStores = ReadonlyMap<string, Ms>;

/** False if the member's room is not known. */
function hasAmpleRoom({ record }: MemberSituation): boolean {
  const { bytes_free: free, bytes_stored: stored = Infinity } = record?.figures ?? {};
  return free !== undefined && free >= Math.min(ampleBytes, ampleShare * (stored + free));
}

export function fullStoresAfter(
  before: FullStores,
  { members }: Pick<Situation, 'members'>,
  nowMs: Ms,
): FullStores {
  const full = new Map<string, Ms>();
  for (const member of members) {
    const { name, record } = member;
    if (isDown(member)) continue;
    const isBelow = (record?.figures?.bytes_free ?? Infinity) < roomBytesMin;
    const seenMs = isBelow ? nowMs : before.get(name);
    if (seenMs === undefined) continue;
    if (nowMs - seenMs < holdMs || !hasAmpleRoom(member)) full.set(name, seenMs);
  }
  return full;
}
