/**
 * The stored form of a ballot, in the catalog and in events. Fields that older versions did not
 * record get defaults, so every stored ballot stays readable.
 */
import { z } from 'zod';
import { peerId } from '../fields.ts';

const peers = z.array(peerId).max(64);
const whole = z.int().min(0);

export const ballotSchema = z.looseObject({
  term: whole,
  epoch: z.string().max(64),
  candidate: peerId,
  kind: z.enum(['pre-vote', 'vote']),
  won: z.boolean(),
  startedMs: z.number(),
  endedMs: z.number(),
  candidateRank: whole,
  health: z.number().nullable(),
  linksClosed: peers,
  lastTerm: whole,
  lastIndex: whole,
  voters: peers,
  outgoing: peers.nullable(),
  /** The previous leader requested this election. */
  transfer: z.boolean().default(false),
  /** The candidate had a majority, but a promise or its own state held it back. */
  heldBack: z.boolean().default(false),
  standings: z
    .array(z.looseObject({ peer: peerId, rank: whole, leads: z.boolean() }))
    .max(64)
    .default([]),
  vetoes: z
    .array(z.looseObject({ from: peerId, atMs: z.number(), followed: z.boolean() }))
    .max(64)
    .default([]),
  patience: z
    .looseObject({
      firstVetoMs: z.number().nullable(),
      patienceMs: z.number(),
      voidAfterMs: z.number(),
    })
    .default({ firstVetoMs: null, patienceMs: 0, voidAfterMs: 0 }),
  answers: z
    .array(
      z.looseObject({
        from: peerId,
        granted: z.boolean(),
        code: z.string().max(64),
        rank: whole,
        lastTerm: whole,
        lastIndex: whole,
        cannotLead: z.string().max(512).nullable().default(null),
      }),
    )
    .max(64),
});
export type StoredBallot = z.infer<typeof ballotSchema>;
