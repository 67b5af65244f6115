/** A query that a node without a search index passes on. A node that has none refuses it. */
import { z } from 'zod';
import { cid } from '../fields.ts';

export const searchRequest = 'search.query';

const text = z.string().max(4096);
const count = z.int().min(0).max(1_000_000);
const walk = {
  direction: z.enum(['out', 'in', 'both']),
  /** Follows only edges of this type. */
  type: text.optional(),
  depth: count,
};

const asking = <Name extends string, Shape extends z.ZodRawShape>(name: Name, shape: Shape) =>
  z.looseObject({
    name: z.literal(name),
    query: z.object(shape),
    consistency: z.enum(['local', 'linearizable']),
    timeoutMs: z.number().min(0).max(3_600_000),
  });

export const searchQuestionSchema = z.discriminatedUnion('name', [
  asking('files', {
    words: text,
    mode: z.enum(['hybrid', 'text', 'semantic']),
    limit: count,
    operators: z.boolean().default(false),
    mediaType: z.string().optional(),
    labels: z.array(text).max(64),
    within: z.object({ cid, path: text }).optional(),
    allVersions: z.boolean().default(false),
  }),
  /** `offset` and `length` count UTF-16 code units. */
  asking('text', { cid, path: text, offset: z.int().min(0), length: count }),
  asking('vectors', {
    vector: z.array(z.number()).max(8192),
    collection: text.optional(),
    limit: count,
    exact: z.boolean(),
    /** Fields of the value, dotted if nested, with what they must equal. */
    filter: z.record(z.string(), z.union([z.string(), z.number(), z.boolean(), z.null()])),
  }),
  asking('neighbors', { ...walk, node: text, limit: count }),
  asking('path', { ...walk, from: text, to: text }),
]);
export type SearchQuestion = z.infer<typeof searchQuestionSchema>;

export const searchAnswerSchema = z.union([
  z.looseObject({ error: z.looseObject({ code: z.string().max(64), message: z.string() }) }),
  z.looseObject({
    answer: z.object({
      value: z.unknown(),
      appliedIndex: z.int().min(0),
      staleMs: z.number().nullable(),
      notice: z.string().nullable(),
    }),
  }),
]);
export type SearchAnswer = z.infer<typeof searchAnswerSchema>;
