/** What an operator asks of a node's store, through any node. None of it removes a copy. */
import { z } from 'zod';
import { cid } from '../fields.ts';

export const upkeepRequestSchema = z.discriminatedUnion('type', [
  z.looseObject({ type: z.literal('usage') }),
  /** Read and hash every block of this copy. */
  z.looseObject({ type: z.literal('verify'), cid }),
  /** Tell the progress of the scrub. With `begins`, first begin a pass that does not wait. */
  z.looseObject({ type: z.literal('scrub'), begins: z.boolean() }),
  /** Try this failed copy again now, or all of them. */
  z.looseObject({ type: z.literal('retry'), cid: cid.nullable() }),
  /** Delete the blocks that no copy needs. Only a master may ask for `inUsersKubo`. */
  z.looseObject({ type: z.literal('collect'), inUsersKubo: z.boolean() }),
  /** Measure what these versions of a name, newest first, add to the first. */
  z.looseObject({ type: z.literal('old-versions'), cids: z.array(cid).max(1000) }),
  /** Find the paths of this pin that need a block which no running node has. */
  z.looseObject({ type: z.literal('lost-paths'), cid, withinMs: z.int().min(0).max(20_000) }),
]);
export type UpkeepRequest = z.infer<typeof upkeepRequestSchema>;

const count = z.number().min(0);

/** As many as one edit can remove. */
export const lostPathsMax = 1000;

export const upkeepAnswerSchemas = {
  usage: z.object({ bytesStored: count, bytesFree: count }),
  verify: z.object({ blocks: count }),
  /** The figures are those of the last pass, if none is running at full speed. */
  scrub: z.object({ running: z.boolean(), checked: count, total: count, damaged: count }),
  retry: z.object({ copies: count }),
  /** `leftInKubo`: the blocks are in a user's kubo, whose own collection was not run. */
  collect: z.object({
    blocks: count,
    bytes: count,
    leftInKubo: z.boolean(),
    unfinished: z.boolean().optional(),
  }),
  /** `isComplete`: the node has counted every version. */
  'old-versions': z.object({ bytes: count, isComplete: z.boolean() }),
  /** `/` is the root. `isComplete`: the search has reached its end. */
  'lost-paths': z.object({
    paths: z.array(z.string()).max(lostPathsMax),
    /** The roots of the damaged files, and the lost blocks of folders. */
    holes: z.array(cid).max(lostPathsMax),
    isComplete: z.boolean(),
  }),
};
export type UpkeepAnswers = {
  [Type in UpkeepRequest['type']]: z.infer<(typeof upkeepAnswerSchemas)[Type]>;
};
export type LostPaths = UpkeepAnswers['lost-paths'];
export type UpkeepAnswer = UpkeepAnswers[UpkeepRequest['type']];
