/**
 * Signed statements of the CA: succession, retirement of keys, and revocation. The log delivers
 * them to every node in the same order. Each one's kind is in its signed header (certificate.ts).
 */
import { z } from 'zod';
import { hex32 } from '../fields.ts';
import { generationMax, seconds, statementCharactersMax } from './certificate.ts';

/** An Ed25519 public key, base64url. */
export const publicKeySchema = z.string().regex(/^[A-Za-z0-9_-]{43}$/);
const common = { v: z.literal(1), iss: hex32, iat: seconds };

/** A chain in a message: the last links, both kinds together. */
export const chainMax = 32;
export const chainSchema = z.array(z.string().min(1).max(statementCharactersMax)).max(chainMax);
/** Public keys that one retirement ends. */
const retiredMax = 16;

/** Signed by `from`. `proof` is signed by `to`, which shows that its secret key exists. */
export const successionSchema = z.looseObject({
  ...common,
  from: publicKeySchema,
  to: publicKeySchema,
  proof: z.string().min(1).max(statementCharactersMax),
});
export type Succession = Readonly<z.infer<typeof successionSchema>>;

export const possessionSchema = z.looseObject({
  ...common,
  from: publicKeySchema,
  to: publicKeySchema,
});
export type Possession = Readonly<z.infer<typeof possessionSchema>>;

/** Signed by the newest CA key; signatures of these keys are no longer accepted. */
export const retirementSchema = z.looseObject({
  ...common,
  keys: z.array(publicKeySchema).min(1).max(retiredMax),
});
export type Retirement = Readonly<z.infer<typeof retirementSchema>>;

/** Invalidates this key's certificates below the generation. */
export const revocationSchema = z.looseObject({
  ...common,
  sub: z.string().min(1).max(128),
  floor: z.int().min(1).max(generationMax),
  reason: z.string().max(200),
});
export type RevocationClaims = Readonly<z.infer<typeof revocationSchema>>;
