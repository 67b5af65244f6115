/** Measures what the older versions of a name add to the newest one that this node has. */
import type { CidText } from '#base/brand.ts';
import type { UpkeepAnswers } from '#base/wire/replication/upkeep-message.ts';
import type { ContentReads } from './api.ts';

/** `cids` are distinct, and come newest first. */
export async function oldVersionBytes(
  reads: Pick<ContentReads, 'distinctBytes'>,
  cids: readonly CidText[],
): Promise<UpkeepAnswers['old-versions']> {
  const all = await reads.distinctBytes(cids);
  const newest = await reads.distinctBytes(
    cids.filter((cid) => all.cids.includes(cid)).slice(0, 1),
  );
  if (newest.cids.length === 0) return { bytes: 0, isComplete: false };
  const bytes = Math.max(0, all.bytes - newest.bytes);
  return { bytes, isComplete: all.cids.length === cids.length };
}
