/**
 * Log commands for join tokens, certificates and CA keys. Their content is signed by the CA; the
 * log only provides order and single use, and never grants rights.
 */
import { z } from 'zod';
import { peerId } from '../fields.ts';
import { generationMax, statementCharactersMax } from './certificate.ts';

const sha256 = z.string().regex(/^[0-9a-f]{64}$/);
const statement = z.string().min(1).max(statementCharactersMax);
const tokenId = z.string().regex(/^[0-9a-f]{16}$/);

/** A join token was made. What it allows is in the grant, which the authority signed. */
const tokenPut = z.looseObject({
  type: z.literal('token.put'),
  id: tokenId,
  hash: sha256,
  grant: statement,
  expiresAtMs: z.number(),
});

/** Spends a join token. Repeating it for the same key counts as the same use. */
const tokenUse = z.looseObject({
  type: z.literal('token.use'),
  id: tokenId,
  hash: sha256,
  peer: peerId,
});

/** Invalidates this key's certificates below the generation. */
const certificateRevoke = z.looseObject({
  type: z.literal('certificate.revoke'),
  peer: peerId,
  name: z.string().max(63),
  floor: z.int().min(1).max(generationMax),
  reason: z.string().max(200),
  /** Signed by the CA. Older versions did not sign, and their revocations stay valid. */
  statement: statement.optional(),
});

/** A succession or retirement of CA keys, accepted by its signature alone. */
const authorityPut = z.looseObject({
  type: z.literal('authority.put'),
  kind: z.enum(['succession', 'retirement']),
  statement,
});

/**
 * A member's new certificate, which invalidates its lower generations. It is accepted by its
 * signature; the log only distributes it.
 */
const certificatePut = z.looseObject({
  type: z.literal('certificate.put'),
  peer: peerId,
  generation: z
    .int()
    .min(2)
    .max(generationMax - 1),
  certificate: statement,
});

export const identityCommands = [
  tokenPut,
  tokenUse,
  certificateRevoke,
  certificatePut,
  authorityPut,
] as const;
