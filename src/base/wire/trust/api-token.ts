/** Cluster-wide API tokens: their scopes, their text, and the reserved index row of each. */
import { z } from 'zod';
import { privatePrefixes } from '../reserved-keys.ts';
import { defineRow } from '../row.ts';

/** Each scope includes those before it. */
export const scopes = ['read', 'write', 'admin'] as const;
export type Scope = (typeof scopes)[number];

export const covers = (held: Scope, needed: Scope): boolean =>
  scopes.indexOf(held) >= scopes.indexOf(needed);

/** A token is `bwat_ID_SECRET`. The prefix tells it from a node's own token. */
export const apiTokenPrefix = 'bwat_';
export const apiTokenId = /^[0-9a-f]{12}$/;

export const apiTokenText = (id: string, secret: string): string =>
  `${apiTokenPrefix}${id}_${secret}`;

/** null if the text is not a whole token. */
export const idInToken = (text: string): string | null =>
  /^bwat_([0-9a-f]{12})_[0-9a-f]{64}$/.exec(text)?.[1] ?? null;

/** The name is part of the hash, so a row that loses its `only` grants nothing. */
export const hashedText = (token: string, only: string | null): string =>
  only === null ? token : `only @${only} ${token}`;

export const apiTokenRows = {
  index: 'content_metadata',
  prefix: privatePrefixes.apiTokens,
} as const;

/** Unix milliseconds, within the range of a date. */
const wallMs = z.number().min(0).max(8.64e15);

export const apiTokenRow = z.looseObject({
  /** The hash of `hashedText`. The secret has 256 random bits, so a fast hash is enough. */
  sha256: z.string().regex(/^[0-9a-f]{64}$/),
  scope: z.enum(scopes),
  name: z.string().nullable(),
  /** The one name that the token reaches. */
  only: z.string().optional(),
  createdAtMs: wallMs,
  createdBy: z.string(),
  expiresAtMs: wallMs.nullable(),
  revokedAtMs: wallMs.nullable(),
  revokedBy: z.string().nullable(),
  /** Set if it is an S3 key too: the id of the seed that its secret derives from. */
  s3Seed: z.string().optional(),
  /** Set by a restore, until an operator resumes the token. */
  isSuspended: z.boolean().optional(),
  /** By the CA. Only admin tokens have it, and they count only with it. */
  signature: z.string().optional(),
});
export type ApiTokenRow = z.infer<typeof apiTokenRow>;

/** A row that this release cannot read grants nothing. */
export const tokenRows = defineRow(apiTokenRows.prefix, apiTokenRow);
