/**
 * The requests that join a cluster or renew a certificate, and a master's responses. Only the
 * bearer of a join token may ask without a certificate.
 */
import { z } from 'zod';
import { certificateSchema } from '../cluster/member.ts';
import { setupSchema } from '../cluster/setup.ts';
import { encode as encodeCbor } from '../encoding/cbor.ts';
import { chainSchema, publicKeySchema } from './authority-statement.ts';
import { statementCharactersMax } from './certificate.ts';

/** Authorities that count at the same time. */
export const trustedMax = 8;

const name = certificateSchema.shape.name;
const zone = certificateSchema.shape.zone;
const key = publicKeySchema;
const statement = z.string().min(1).max(statementCharactersMax);

/** The key that asks is the one that the link belongs to. */
export const enrolSchema = z.looseObject({
  id: z.string().regex(/^[0-9a-f]{16}$/),
  secret: z.string().regex(/^[0-9a-f]{32}$/),
  /** Taken where the token leaves it open. */
  name: name.nullable(),
  zone: zone.nullable(),
  /** Order within the role, 0..999. */
  rank: z.int().min(0).max(999),
});
export type Enrol = z.infer<typeof enrolSchema>;

export const authorityPairSchema = z.looseObject({ x: key, d: key });
export type AuthorityPair = z.infer<typeof authorityPairSchema>;

/** A master proves that it holds this CA's secret key, with a statement signed by it. */
export const keyProofSchema = z.looseObject({ x: key, proof: statement });
type KeyProof = z.infer<typeof keyProofSchema>;

export const enrolledSchema = z.looseObject({
  certificate: statement,
  /** Public keys whose signatures count; the newest, which signs, comes last. */
  trusted: z.array(key).min(1).max(trustedMax),
  /** See PublicAuthority. Versions without CA rotation omit both. */
  root: key.optional(),
  unsignedUntil: z.int().min(0).optional(),
  /** The signing key; a master gets it, nobody else. */
  authority: authorityPairSchema.nullable(),
  peers: z.array(z.string().min(1).max(256)).max(64),
  /** The answering master's. */
  setup: setupSchema.optional().catch(undefined),
});
export type Enrolled = z.infer<typeof enrolledSchema>;

/** The certificate that runs out; the answer is the next one, and how its authority came to be. */
export const renewSchema = z.looseObject({
  certificate: statement,
  chain: chainSchema.optional(),
});
export type Renew = z.infer<typeof renewSchema>;

export function encodeEnrolment(
  value: Enrol | Enrolled | Renew | AuthorityPair | KeyProof,
): Uint8Array {
  return encodeCbor(value);
}
