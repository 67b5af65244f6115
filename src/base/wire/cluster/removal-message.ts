/** The request with which a node asks a voter whether it was removed. */
import { z } from 'zod';

export const removalRequest = 'removal';
export const removalSchema = z.looseObject({ epoch: z.string().max(64) });
export type RemovalQuestion = z.infer<typeof removalSchema>;

export const removalAnswerSchema = z.looseObject({
  /** `removed`: it has left or was forgotten. null: the voter knows of no removal. */
  removal: z.enum(['removed', 'revoked']).nullable(),
});
export type RemovalAnswer = z.infer<typeof removalAnswerSchema>;
export type Removal = NonNullable<RemovalAnswer['removal']>;
