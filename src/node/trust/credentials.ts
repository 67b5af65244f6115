/**
 * The cluster's authority: the key that signs certificates and grants. Its public part is in every
 * data folder, its secret part on masters only (docs/decisions/0010). All files are whole or
 * absent; what doesn't parse is damage, never replaced.
 */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { z } from 'zod';
import type { ClusterId, Ms, PeerId } from '../../base/brand.ts';
import { AgentError } from '../../base/error.ts';
import { writeDurably } from '../../system/durable-file.ts';
import { readIfThere } from '../../system/read-file.ts';
import { chainMax, chainSchema, publicKeySchema } from '../../wire/authority-statement.ts';
import { type Claims, claimsOf, datedFrom } from '../../wire/certificate.ts';
import { type AuthorityPair, authorityPairSchema, trustedMax } from '../../wire/enrolment.ts';
import { type Role, rankOf, rightsOf } from '../../wire/member.ts';
import { certificateFile } from '../datadir/file-names.ts';
import { signStatement } from './signatures.ts';

/** On masters. */
export const secretFile = 'authority.key';
/** On masters, while the authority gets a successor. */
export const nextSecretFile = 'authority.next.key';
const publicFile = 'authority.json';

/** Keys of the authority by word of a peer; beyond this none is taken. */
export const offeredMax = 64;

const publicSchema = z.object({
  version: z.literal(1),
  clusterId: z.string().regex(/^[0-9a-f]{32}$/),
  /** Public keys whose signatures count; the newest, which signs, comes last. */
  trusted: z.array(publicKeySchema).min(1).max(trustedMax),
  /** The cluster's first one, where the log's statements begin; absent: the first of `trusted`. */
  root: publicKeySchema.optional(),
  /**
   * Up to this entry a revocation counts without a signature; absent: up to the first statement
   * that is signed, as in a cluster of a program that signed none.
   */
  unsignedUntil: z.int().min(0).optional(),
  /**
   * How other keys follow from these, in order: the node's own certificate may be signed by one
   * that the log did not bring yet, or that is retired by now. Absent: none does.
   */
  chain: z
    .array(chainSchema.element)
    .max(chainMax + offeredMax)
    .optional(),
});
export type PublicAuthority = z.infer<typeof publicSchema>;

/** What a newcomer is told, so that it reads the log's statements from the first one on. */
export function keysOf(known: Pick<PublicAuthority, 'trusted' | 'root' | 'unsignedUntil'>) {
  const { trusted, root, unsignedUntil } = known;
  return {
    trusted: [...trusted],
    ...(root === undefined ? {} : { root }),
    ...(unsignedUntil === undefined ? {} : { unsignedUntil }),
  };
}

const secretSchema = z.object({ version: z.literal(1), pair: authorityPairSchema });

/** Rotations that were begun and came to no end; the oldest makes room. */
export const nextSecretsMax = 8;
const nextSchema = z.object({
  version: z.literal(1),
  pairs: z.array(authorityPairSchema).max(nextSecretsMax),
});

function parsed<T>(path: string, schema: z.ZodType<T>, text: string): T {
  try {
    return schema.parse(JSON.parse(text));
  } catch (cause) {
    throw new AgentError('damaged', `${path} has not the expected fields`, { cause });
  }
}

/** What a data folder holds of the cluster's identity besides the node's own key. */
export interface Credentials {
  readonly authority: PublicAuthority;
  readonly certificate: string;
  /** On masters. */
  readonly secret: AuthorityPair | null;
  /** On masters: of successors that the log did not bring yet. */
  readonly next: readonly AuthorityPair[];
}

/** null: the folder was never certified. */
export async function readCredentials(dir: string): Promise<Credentials | null> {
  const names = [publicFile, certificateFile, secretFile, nextSecretFile];
  const [authority, certificate, secret, next] = await Promise.all(
    names.map((name) => readIfThere(join(dir, name))),
  );

  if (authority == null || certificate == null) return null;
  return {
    authority: parsed(join(dir, publicFile), publicSchema, authority),
    certificate: certificate.trim(),
    secret: secret == null ? null : parsed(join(dir, secretFile), secretSchema, secret).pair,
    next: next == null ? [] : parsed(join(dir, nextSecretFile), nextSchema, next).pairs,
  };
}

/** The certificate last: a folder that has one has everything. */
export async function writeCredentials(
  dir: string,
  credentials: Omit<Credentials, 'next'>,
): Promise<void> {
  if (credentials.secret !== null) await writeSecret(dir, credentials.secret);
  await writeAuthority(dir, credentials.authority);
  await writeCertificate(dir, credentials.certificate);
}

export const writeSecret = (dir: string, pair: AuthorityPair): Promise<void> =>
  writeDurably(join(dir, secretFile), `${JSON.stringify({ version: 1, pair })}\n`);

export const writeNextSecrets = (dir: string, pairs: readonly AuthorityPair[]): Promise<void> =>
  writeDurably(join(dir, nextSecretFile), `${JSON.stringify({ version: 1, pairs })}\n`);

/** Replaces what is known of the authority alone. */
export const writeAuthority = (dir: string, authority: PublicAuthority): Promise<void> =>
  writeDurably(join(dir, publicFile), `${JSON.stringify(authority)}\n`);

/** Replaces the certificate alone. */
export const writeCertificate = (dir: string, text: string): Promise<void> =>
  writeDurably(join(dir, certificateFile), `${text}\n`);

export interface Subject {
  readonly peerId: PeerId;
  readonly name: string;
  readonly role: Role;
  readonly zone: string;
  /** Order within the role, 0..999. */
  readonly rank: number;
  readonly workersMayLead: boolean;
}

/** Claims of a first certificate. */
export function claimsFor(clusterId: ClusterId, subject: Subject, wallMs: Ms): Claims {
  const { workersMayLead, rank, ...who } = subject;
  const { role } = who;
  const member = { ...who, rank: rankOf(role, rank), ...rightsOf(role, workersMayLead) };
  return renewed(claimsOf(clusterId, member, 1), wallMs);
}

/** The same claims from now on, under a number of its own. */
export const renewed = (claims: Claims, wallMs: Ms): Claims => ({
  ...datedFrom(claims, wallMs),
  jti: randomBytes(16).toString('hex'),
});

export const signCertificate = (pair: AuthorityPair, claims: Claims): Promise<string> =>
  signStatement(pair, 'certificate', claims);
