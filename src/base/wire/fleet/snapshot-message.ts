/** What members ask each other about a Filecoin snapshot during a renewal. */
import { z } from 'zod';

const count = z.int().min(0);
const cid = z.string().max(128);
/** A hash of where a snapshot came from. A URL itself may hold secrets. */
const originKey = z.string().max(64);

/** Tells two files from one origin apart: an ETag, a time of modification, or the head's CID. */
export const snapshotVersion = z.string().regex(/^[ -~]{1,256}$/);

/** A verified file that a member passes on. */
export const snapshotOffer = z.object({
  key: originKey,
  version: snapshotVersion,
  bytesTotal: count,
  unpackedBytes: count,
  genesis: cid,
  height: count,
});
export type SnapshotOffer = z.infer<typeof snapshotOffer>;

export const snapshotOfferSchema = z.object({ offer: snapshotOffer.nullable() });
/** Names the file that a member wants to pull, or that the round no longer needs. */
export const snapshotNameSchema = z.object({ key: originKey, version: snapshotVersion });

export const blocksWantedSchema = z.object({ height: count });
/** The blocks of a synced node's chain at that height. null: the node can't tell now. */
export const blocksAtSchema = z.object({ cids: z.array(cid).max(64).nullable() });
