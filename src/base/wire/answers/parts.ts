/** Small parts of the answers' schemas, which get no name in /openapi.json. */
import { z } from 'zod';

export const text = z.string();
export const texts = z.array(text);
export const int = z.int();
export const number = z.number();
export const flag = z.boolean();
export const time = z.string().meta({ format: 'date-time' });
export const scalar = z.union([text, number, flag]);

/** JSON that a user or a daemon wrote, and that the agent only passes on. */
export const foreignJson = z.record(text, z.unknown());

/** The freshness of every answer from this node's own replica. */
export const freshness = {
  appliedIndex: int.describe('The last log entry that this node has applied'),
  staleMs: number.nullable().describe('Time since this node was known to have every entry'),
};

export const next = text.nullable().describe('Goes into `after`; null at the end');

export type DeepReadonly<T> = T extends object
  ? { readonly [K in keyof T]: DeepReadonly<T[K]> }
  : T;

export const rank = int
  .optional()
  .describe('The highest leads: 3000 for a master or 2000 for a worker, plus its own 0 to 999');

/** The copies of a write. Agents of release 0.7 leave them out. */
export const copied = {
  verified: int
    .nullable()
    .optional()
    .describe('The verified copies at the time of the answer; null if the write did not wait'),
  queued: z.literal(true).optional().describe('No member has the content whole; the nodes seek it'),
};
