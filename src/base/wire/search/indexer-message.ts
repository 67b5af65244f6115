/** The leader's question whether a node takes indexing jobs. A node that takes none refuses it. */
import { z } from 'zod';

export const indexerRequest = 'search.indexer';

export const indexerAnswerSchema = z.looseObject({
  /** The model that the node can embed with now. */
  model: z.string().max(200).nullable(),
  /** The version of its extraction. */
  indexer: z.int(),
  /** A leader of release 0.7 has results packed only if every node says so. */
  packs: z.boolean().optional(),
});
export type IndexerAnswer = z.infer<typeof indexerAnswerSchema>;
