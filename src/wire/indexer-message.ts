/** The leader's question whether a node takes indexing jobs. A node that takes none refuses it. */
import { z } from 'zod';

export const indexerRequest = 'search.indexer';

export const indexerAnswerSchema = z.looseObject({
  /** The model that the node can embed with now. */
  model: z.string().max(200).nullable(),
  /** The version of its extraction. Release 0.2.0, which has version 1, leaves it out. */
  indexer: z.int().optional(),
  /** The node stores results in packs, since no member can go back to a release without them. */
  packs: z.boolean().optional(),
});
export type IndexerAnswer = z.infer<typeof indexerAnswerSchema>;
