/** The usage of the nodes' stores, and what an operator has asked of them. */
import { z } from 'zod';
import { upkeepAnswerSchemas } from '../replication/upkeep-message.ts';
import { flag, int, number, text } from './parts.ts';

export const NodeUsage = z.object({
  node: text,
  peerId: text,
  state: text,
  zone: text,
  tags: z.record(text, text),
  pins: int.describe('The pins that are allocated to it'),
  bytesStored: number.nullable().describe('Shared blocks count once; null if it did not answer'),
  bytesFree: number.nullable(),
  bytesPerDay: number
    .nullable()
    .describe('The growth of the store over the last week; null for a new node'),
  fullInMs: number.nullable().describe('At that pace; null if that is never, or not known'),
});

export const OldVersions = z.object({
  bytes: number.describe('What one copy of them adds to the current versions, for all names'),
  isComplete: flag.describe('Whether the holders have measured every version in time'),
  names: z.array(z.object({ name: text, versions: int, bytes: number })).describe('Largest first'),
});

export const Usage = z.object({
  nodes: z.array(NodeUsage),
  labels: z
    .array(z.object({ key: text, value: text, pins: int, bytes: number, bytesWithCopies: number }))
    .describe('The labels with the most bytes, by the sizes that their pins record'),
  oldVersions: OldVersions.optional(),
});

const result = z.object({
  node: text,
  ok: flag,
  code: text.optional().describe('Why not: `damaged`, `not-found`, `timeout` or another error'),
  detail: text.optional(),
});

export const VerifiedCopies = z.object({
  cid: text,
  nodes: z.array(result.extend(upkeepAnswerSchemas.verify.partial().shape)),
  damage: upkeepAnswerSchemas['lost-paths']
    .omit({ holes: true })
    .extend({ advice: text })
    .optional()
    .describe('The paths that need a block which no running node has'),
});
export const RetriedCopies = z.object({
  nodes: z.array(result.extend(upkeepAnswerSchemas.retry.partial().shape)),
});
export const CollectedGarbage = z.object({
  nodes: z.array(result.extend(upkeepAnswerSchemas.collect.partial().shape)),
});
export const ScrubPass = upkeepAnswerSchemas.scrub;
