/**
 * Reads and writes a node's credentials: its certificate and the keys of the cluster's CA, which
 * signs certificates and grants. Every data folder has the public keys; only masters have the
 * secret key (docs/decisions/0010). Files are written atomically. One that doesn't parse is
 * reported as damaged and never replaced.
 */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { z } from 'zod';
import type { ClusterId, Ms, PeerId } from '#base/brand.ts';
import { writeDurably } from '#base/system/durable-file.ts';
import { readIfThere } from '#base/system/read-file.ts';
import { checkedJson, parseStoredJson } from '#base/system/stored-file.ts';
import { type Role, rankOf, rightsOf } from '#base/wire/cluster/member.ts';
import { chainMax, chainSchema, publicKeySchema } from '#base/wire/trust/authority-statement.ts';
import { type Claims, claimsOf, datedFrom } from '#base/wire/trust/certificate.ts';
import { type AuthorityPair, authorityPairSchema, trustedMax } from '#base/wire/trust/enrolment.ts';
import { authorityFile, certificateFile } from '../datadir/file-names.ts';
import { signStatement } from './signatures.ts';

/** On masters. */
export const secretFile = 'authority.key';
/** On masters, during a CA rotation. */
export const nextSecretFile = 'authority.next.key';

/** The most CA keys that are accepted from peers' chains ahead of the log. */
export const offeredMax = 64;

const publicSchema = z.object({
  version: z.literal(1),
  clusterId: z.string().regex(/^[0-9a-f]{32}$/),
  /** The accepted public keys. The newest, which signs, comes last. */
  trusted: z.array(publicKeySchema).min(1).max(trustedMax),
  /** The cluster's first key, where the log's statements begin. Default: the first of `trusted`. */
  root: publicKeySchema.optional(),
  /**
   * Up to this index a revocation is valid without a signature. If absent, as in a cluster from a
   * version that signed none, that holds up to the first signed statement.
   */
  unsignedUntil: z.int().min(0).optional(),
  /**
   * The statements, in order, that link other keys to these. The node's certificate may be signed
   * by a key that is not in its log yet, or that is retired by now. Absent if there are none.
   */
  chain: z
    .array(chainSchema.element)
    .max(chainMax + offeredMax)
    .optional(),
});
export type PublicAuthority = z.infer<typeof publicSchema>;

/** The keys that a new node needs to verify the log's statements from the first one on. */
export function keysOf(known: Pick<PublicAuthority, 'trusted' | 'root' | 'unsignedUntil'>) {
  const { trusted, root, unsignedUntil } = known;
  return {
    trusted: [...trusted],
    ...(root === undefined ? {} : { root }),
    ...(unsignedUntil === undefined ? {} : { unsignedUntil }),
  };
}

const secretSchema = z.object({ version: z.literal(1), pair: authorityPairSchema });

/** The limit on unfinished rotations. The oldest is dropped. */
export const nextSecretsMax = 8;
const nextSchema = z.object({
  version: z.literal(1),
  pairs: z.array(authorityPairSchema).max(nextSecretsMax),
});

/** What a data folder holds of the cluster's identity besides the node's own key. */
export interface Credentials {
  readonly authority: PublicAuthority;
  readonly certificate: string;
  /** On masters. */
  readonly secret: AuthorityPair | null;
  /** On masters: secrets of successor keys that are not in the log yet. */
  readonly next: readonly AuthorityPair[];
}

/** null: the folder was never certified. */
export async function readCredentials(dir: string): Promise<Credentials | null> {
  const names = [authorityFile, certificateFile, secretFile, nextSecretFile];
  const [authority, certificate, secret, next] = await Promise.all(
    names.map((name) => readIfThere(join(dir, name))),
  );

  if (authority == null || certificate == null) return null;
  return {
    authority: parseStoredJson(join(dir, authorityFile), authority, publicSchema),
    certificate: certificate.trim(),
    secret:
      secret == null ? null : parseStoredJson(join(dir, secretFile), secret, secretSchema).pair,
    next: next == null ? [] : parseStoredJson(join(dir, nextSecretFile), next, nextSchema).pairs,
  };
}

/** Writes the certificate last, so a folder that has one is complete. */
export async function writeCredentials(
  dir: string,
  credentials: Omit<Credentials, 'next'>,
): Promise<void> {
  if (credentials.secret !== null) await writeSecret(dir, credentials.secret);
  await writeAuthority(dir, credentials.authority);
  await writeCertificate(dir, credentials.certificate);
}

export const writeSecret = (dir: string, pair: AuthorityPair): Promise<void> =>
  writeDurably(join(dir, secretFile), checkedJson({ version: 1, pair }));

export const writeNextSecrets = (dir: string, pairs: readonly AuthorityPair[]): Promise<void> =>
  writeDurably(join(dir, nextSecretFile), checkedJson({ version: 1, pairs }));

/** Replaces only the CA's public keys and chain. */
export const writeAuthority = (dir: string, authority: PublicAuthority): Promise<void> =>
  writeDurably(join(dir, authorityFile), checkedJson(authority));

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
  return renewedClaims(claimsOf(clusterId, member, 1), wallMs);
}

/** The same claims, valid from now, with a new serial number. */
export const renewedClaims = (claims: Claims, wallMs: Ms): Claims => ({
  ...datedFrom(claims, wallMs),
  jti: randomBytes(16).toString('hex'),
});

export const signCertificate = (pair: AuthorityPair, claims: Claims): Promise<string> =>
  signStatement(pair, 'certificate', claims);
