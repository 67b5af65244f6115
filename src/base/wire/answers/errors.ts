/** The three formats of a refusal. */
import { z } from 'zod';
import { Candidate } from './operations.ts';

export const Problem = z.object({
  type: z.string(),
  title: z.string(),
  status: z.int(),
  detail: z.string(),
  code: z.string(),
  errors: z
    .array(z.object({ field: z.string(), got: z.string(), text: z.string() }))
    .optional()
    .describe('The wrong fields of a `bad-request`'),
  currentVersion: z.int().nullable().optional().describe('The version that caused a `conflict`'),
  cid: z.string().optional().describe('The pin that stays, although its copies did not come'),
  verified: z.int().nullable().optional().describe('The copies that it has; null if unknown'),
  fence: z.int().optional().describe('The fence of the holder of a lock that is taken'),
  appliedIndex: z.int().optional().describe('How far the node is that found nothing'),
  staleMs: z.number().nullable().optional(),
  candidates: z.array(Candidate).optional().describe('Why a transfer of leadership failed'),
});

export const CompatError = z.object({
  detail: z.union([
    z.string(),
    z.array(z.object({ loc: z.array(z.string()), msg: z.string(), type: z.string() })),
  ]),
});

export const PinRequestError = z.object({
  error: z.object({ reason: z.string(), details: z.string() }),
});

export const OpenApiDocument = z.looseObject({
  openapi: z.string(),
  info: z.object({ title: z.string(), version: z.string() }),
});
